/*
 * User-mode Linux 6.1 saves a process's vector registers in a buffer that ends with those of AVX-512. The host's kernel
 * restores only a whole XSAVE area, which is larger on CPUs with AMX, so the first process would crash. This library
 * pads the buffer. No process in the lab uses the registers that are left out.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/uio.h>

typedef long (*Ptrace)(enum __ptrace_request, pid_t, void *, void *);

static Ptrace real;
/* The kernel has a single CPU, and small stacks. */
static char padded[32768];
static size_t areaBytes;

__attribute__((constructor)) static void findReal(void) { real = (Ptrace)dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(enum __ptrace_request request, ...) {
  va_list args;
  va_start(args, request);
  pid_t pid = va_arg(args, pid_t);
  void *address = va_arg(args, void *);
  struct iovec *data = va_arg(args, void *);
  va_end(args);
  if (request != PTRACE_SETREGSET || address != (void *)NT_X86_XSTATE) return real(request, pid, address, data);
  struct iovec whole = {padded, sizeof padded};
  if (areaBytes == 0) {
    if (real(PTRACE_GETREGSET, pid, address, &whole) != 0) return -1;
    areaBytes = whole.iov_len;
  }
  if (data->iov_len >= areaBytes) return real(request, pid, address, data);
  memcpy(padded, data->iov_base, data->iov_len);
  whole.iov_len = areaBytes;
  return real(request, pid, address, &whole);
}
