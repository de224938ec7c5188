package sql

/*
#define _GNU_SOURCE
#include <pthread.h>
#include <sys/resource.h>

enum { min_stack = 4 << 20 };

// grow_stacks runs before the Go runtime starts its first thread. Any thread may come to run the parser. musl gives
// new threads 128 KiB, and glibc as much as ulimit -s.
__attribute__((constructor)) static void grow_stacks(void) {
	pthread_attr_t attr;
	size_t size;
	if (pthread_attr_init(&attr) == 0) {
		if (pthread_attr_getstacksize(&attr, &size) == 0 && size < min_stack &&
			pthread_attr_setstacksize(&attr, min_stack) == 0)
			pthread_setattr_default_np(&attr);
		pthread_attr_destroy(&attr);
	}
	// The main thread's stack grows on demand, up to this limit.
	struct rlimit limit;
	if (getrlimit(RLIMIT_STACK, &limit) == 0 && limit.rlim_cur < min_stack) {
		limit.rlim_cur = limit.rlim_max < min_stack ? limit.rlim_max : min_stack;
		setrlimit(RLIMIT_STACK, &limit);
	}
}

// smallest_stack returns the size of the smallest stack that a thread has, or min_stack if that is less.
static size_t smallest_stack(void) {
	pthread_attr_t attr;
	size_t size = min_stack;
	if (pthread_attr_init(&attr) == 0) {
		pthread_attr_getstacksize(&attr, &size);
		pthread_attr_destroy(&attr);
	}
	struct rlimit limit;
	if (getrlimit(RLIMIT_STACK, &limit) == 0 && limit.rlim_cur < size)
		size = limit.rlim_cur;
	return size < min_stack ? size : min_stack;
}
*/
import "C"

import "fmt"

// CheckStack returns an error if a statement within the limits could overflow the stack of a thread. The process
// enlarges its stacks when it starts, so only a low hard limit on the stack size causes this error.
func CheckStack() error {
	if size := C.smallest_stack(); size < C.min_stack {
		return fmt.Errorf("the stack size is limited to %d KiB, and the SQL parser needs %d KiB. "+
			"Raise the hard limit (ulimit -Hs, or LimitSTACK of systemd)", size>>10, C.min_stack>>10)
	}
	return nil
}
