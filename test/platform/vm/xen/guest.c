/*
 * A paravirtual guest of Xen that boots at once. Every second it leaves a sign of life in the XenStore (data/tick), and powers off if it
 * was asked to. With any word on its command line it is deaf: it only sleeps. Numbers and layouts are those of Xen's public headers.
 */
typedef unsigned long word;

__asm__(".macro note type, content:vararg\n .balign 4\n .long 4, 2f - 1f, \\type\n .asciz \"Xen\"\n1: \\content\n2: .balign 4\n.endm\n"
        ".pushsection .note.Xen, \"a\", @note\n"
        "note 1, .quad _start\n note 3, .quad 0\n note 4, .quad 0\n note 5, .asciz \"xen-3.0\"\n note 8, .asciz \"generic\"\n"
        ".popsection\n"
        ".globl _start\n_start: mov %rsi, %rdi\n call live\n");

enum { map_page = 14, scheduler = 29, event_channel = 32 };
enum { store_read = 2, store_write = 11, ring_size = 1024 };

struct start_info {
  word unused[5], shared_info, flags, store_frame;
  unsigned store_channel;
  word unused_too[7];
  char command_line[];
};

static volatile struct {
  char requests[ring_size], answers[ring_size];
  unsigned requests_read, requests_written, answers_read, answers_written;
} *store;
static unsigned channel;

static volatile struct {
  word unused[6], time_ns, unused_too[249], pending, rest[255];
} shared __attribute__((aligned(4096)));

static void call_xen(word call, word first, word second, word third) {
  __asm__ volatile("syscall" : "+a"(call), "+D"(first), "+S"(second), "+d"(third) : : "rcx", "r11", "memory");
}

/* Until the store calls, if it is listened to, or until Xen's clock says so; 0 is never. */
static void wait_for(word listens, word until_ns) {
  word poll[] = {(word)&channel, listens, until_ns};
  call_xen(scheduler, 3, (word)poll, 0);
  shared.pending = 0;
}

static void send(const void *bytes, unsigned length) {
  for (unsigned at = 0; at < length; at++, store->requests_written++)
    store->requests[store->requests_written % ring_size] = ((const char *)bytes)[at];
}

static char receive(void) {
  while (store->answers_read == store->answers_written) wait_for(1, 0);
  return store->answers[store->answers_read++ % ring_size];
}

/* Reads a key, or empties it. Returns the first letter of the answer. */
static char ask(unsigned what, const char *key, unsigned length) {
  unsigned head[] = {what, 0, 0, length};
  send(head, sizeof head);
  send(key, length);
  call_xen(event_channel, 4, (word)&channel, 0);
  for (unsigned at = 0; at < sizeof head; at++) ((char *)head)[at] = receive();
  char first = head[3] == 0 ? 0 : receive();
  for (unsigned at = 1; at < head[3]; at++) receive();
  return first;
}

void live(const struct start_info *info) {
  static const char request[] = "control/shutdown", tick[] = "data/tick";
  const word *page_of_frame = (word *)0xffff800000000000;
  while (info->command_line[0] != 0) wait_for(0, 0);
  store = (void *)(page_of_frame[info->store_frame] << 12);
  channel = info->store_channel;
  call_xen(map_page, (word)&shared, info->shared_info | 7, 2);
  for (word next_ns = 0; ask(store_read, request, sizeof request) != 'p'; wait_for(0, next_ns)) {
    ask(store_write, tick, sizeof tick);
    next_ns = (next_ns > shared.time_ns ? next_ns : shared.time_ns) + 1000000000;
  }
  ask(store_write, request, sizeof request);
  unsigned power_off = 0;
  call_xen(scheduler, 2, (word)&power_off, 0);
}
