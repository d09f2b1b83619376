// Preloaded into the servers of the order benchmark: delays each flush by the microseconds in the file FLUSH_DELAY_FILE.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

static volatile uint32_t *delay;

__attribute__((constructor)) static void start(void) {
  int fd = open(getenv("FLUSH_DELAY_FILE"), O_RDONLY);
  delay = mmap(0, sizeof *delay, PROT_READ, MAP_SHARED, fd, 0);
  if (delay == MAP_FAILED) abort();
  close(fd);
}

static int flush(long call, int fd) {
  if (delay && *delay) usleep(*delay);
  return syscall(call, fd);
}

int fdatasync(int fd) { return flush(SYS_fdatasync, fd); }
int fsync(int fd) { return flush(SYS_fsync, fd); }
