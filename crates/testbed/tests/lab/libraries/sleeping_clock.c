/* A library for LD_PRELOAD. Once the file $SLEPT exists, the machine seems to have been suspended for an hour: CLOCK_BOOTTIME has counted
 * that hour, and CLOCK_MONOTONIC hasn't (clock_gettime(2)). */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_BOOTTIME && access(getenv("SLEPT"), F_OK) == 0) time->tv_sec += 3600;
  return result;
}
