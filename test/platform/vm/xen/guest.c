/*
 * A paravirtual Xen guest that boots instantly. Every second it writes a heartbeat to the XenStore (data/tick), and
 * powers off if a shutdown was requested. With a non-empty command line it only sleeps, and ignores such requests.
 * Constants and layouts come from Xen's public headers.
 */
typedef unsigned long word;

__asm__(".macro note type, content:vararg\n .balign 4\n .long 4, 2f - 1f, \\type\n .asciz \"Xen\"\n1: \\content\n2: .balign 4\n.endm\n"
        ".pushsection .note.Xen, \"a\", @note\n"
        "note 1, .quad _start\n note 3, .quad 0\n note 4, .quad 0\n note 5, .asciz \"xen-3.0\"\n note 8, .asciz \"generic\"\n"
        ".popsection\n"
        ".globl _start\n_start: mov %rsi, %rdi\n call guest_main\n");

enum { map_page = 14, scheduler = 29, event_channel = 32 };
enum { store_read = 2, store_write = 11, ring_size = 1024 };

struct start_info {
  word unused[5], shared_info, flags, store_frame;
  unsigned store_channel;
  word unused2[7];
  char command_line[];
};

static volatile struct {
  char requests[ring_size], responses[ring_size];
  unsigned requests_read, requests_written, responses_read, responses_written;
} *store;
static unsigned channel;

static volatile struct {
  word unused[6], time_ns, unused2[249], pending, rest[255];
} shared __attribute__((aligned(4096)));

static void hypercall(word call, word first, word second, word third) {
  __asm__ volatile("syscall" : "+a"(call), "+D"(first), "+S"(second), "+d"(third) : : "rcx", "r11", "memory");
}

/* Blocks until a XenStore event, if channel_count is 1, or until Xen's clock reaches until_ns; 0 means no timeout. */
static void wait_for(word channel_count, word until_ns) {
  word poll[] = {(word)&channel, channel_count, until_ns};
  hypercall(scheduler, 3, (word)poll, 0);
  shared.pending = 0;
}

static void send(const void *bytes, unsigned length) {
  for (unsigned at = 0; at < length; at++, store->requests_written++)
    store->requests[store->requests_written % ring_size] = ((const char *)bytes)[at];
}

static char receive(void) {
  while (store->responses_read == store->responses_written) wait_for(1, 0);
  return store->responses[store->responses_read++ % ring_size];
}

/* Reads a key, or writes an empty value to it. Returns the first byte of the response. */
static char store_request(unsigned operation, const char *key, unsigned length) {
  unsigned header[] = {operation, 0, 0, length};
  send(header, sizeof header);
  send(key, length);
  hypercall(event_channel, 4, (word)&channel, 0);
  for (unsigned at = 0; at < sizeof header; at++) ((char *)header)[at] = receive();
  char first = header[3] == 0 ? 0 : receive();
  for (unsigned at = 1; at < header[3]; at++) receive();
  return first;
}

void guest_main(const struct start_info *info) {
  static const char request[] = "control/shutdown", tick[] = "data/tick";
  const word *page_of_frame = (word *)0xffff800000000000;
  while (info->command_line[0] != 0) wait_for(0, 0);
  store = (void *)(page_of_frame[info->store_frame] << 12);
  channel = info->store_channel;
  hypercall(map_page, (word)&shared, info->shared_info | 7, 2);
  for (word next_ns = 0; store_request(store_read, request, sizeof request) != 'p'; wait_for(0, next_ns)) {
    store_request(store_write, tick, sizeof tick);
    next_ns = (next_ns > shared.time_ns ? next_ns : shared.time_ns) + 1000000000;
  }
  store_request(store_write, request, sizeof request);
  unsigned power_off = 0;
  hypercall(scheduler, 2, (word)&power_off, 0);
}
