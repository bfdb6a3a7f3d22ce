// Counts the bytes that a process has allocated and not freed. `soak` preloads this library, and
// reads the count from the process's memory at the address COUNTER, which it defines.
#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>

void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t), *__libc_realloc(void *, size_t);
void *__libc_memalign(size_t, size_t), __libc_free(void *);

static void *count(void *block, long sign) {
  // The first allocation may come before any constructor, but it comes before a second thread.
  static long *bytes;
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE;
  if (!bytes) bytes = mmap((void *)COUNTER, sizeof *bytes, PROT_READ | PROT_WRITE, flags, -1, 0);
  if (bytes == MAP_FAILED) abort();
  __atomic_fetch_add(bytes, sign * malloc_usable_size(block), __ATOMIC_RELAXED);
  return block;
}

void *malloc(size_t size) { return count(__libc_malloc(size), 1); }
void *calloc(size_t items, size_t size) { return count(__libc_calloc(items, size), 1); }
void *realloc(void *block, size_t size) { return count(__libc_realloc(count(block, -1), size), 1); }
void free(void *block) { __libc_free(count(block, -1)); }

int posix_memalign(void **block, size_t alignment, size_t size) {
  *block = count(__libc_memalign(alignment, size), 1);
  return *block ? 0 : ENOMEM;
}
