package iothread

/*
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

typedef struct { int64_t file, offset, length; uintptr_t data; } request;
typedef struct { int64_t written, error; } answer;
typedef struct { int requests, answers; } pipes;

static answer write_and_sync(request r) {
	int64_t written = 0;
	while (written < r.length) {
		ssize_t n = pwrite(r.file, (char *)r.data + written, r.length - written, r.offset + written);
		if (n > 0)
			written += n;
		else if (n == 0 || errno != EINTR)
			return (answer){written, n == 0 ? EIO : errno};
	}
	return (answer){written, fdatasync(r.file) == 0 ? 0 : errno};
}

// serve answers requests until their pipe is closed. A pipe never splits such small messages.
static void *serve(void *arg) {
	pipes *p = arg;
	request r;
	while (read(p->requests, &r, sizeof r) == sizeof r) {
		answer a = write_and_sync(r);
		if (write(p->answers, &a, sizeof a) != sizeof a)
			break;
	}
	close(p->requests);
	close(p->answers);
	free(p);
	return NULL;
}

// start runs serve on a thread that takes no signals, and returns 0 or an errno.
static int start(int requests, int answers) {
	pipes *p = malloc(sizeof *p);
	if (p == NULL)
		return ENOMEM;
	*p = (pipes){requests, answers};
	sigset_t all, before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pthread_t thread;
	int error = pthread_create(&thread, NULL, serve, p);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error == 0)
		pthread_detach(thread);
	else
		free(p);
	return error;
}
*/
import "C"

import (
	"cmp"
	"errors"
	"io"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"github.com/walle-log/walle/internal/quiet"
)

// thread makes one durable write at a time.
type thread struct {
	requests int // a pipe that is never full
	answers  *os.File
	poller   syscall.RawConn // of answers
}

func startThread() (*thread, error) {
	var requests, answers [2]int
	if err := syscall.Pipe2(requests[:], syscall.O_CLOEXEC); err != nil {
		return nil, err
	}
	if err := syscall.Pipe2(answers[:], syscall.O_CLOEXEC|syscall.O_NONBLOCK); err != nil {
		return nil, errors.Join(err, syscall.Close(requests[0]), syscall.Close(requests[1]))
	}
	t := &thread{requests: requests[1], answers: os.NewFile(uintptr(answers[0]), "pipe")}
	t.poller, _ = t.answers.SyscallConn() // fails only for a nil file
	if errno := C.start(C.int(requests[0]), C.int(answers[1])); errno != 0 {
		return nil, errors.Join(syscall.Errno(errno), t.stop(), syscall.Close(requests[0]), syscall.Close(answers[1]))
	}
	return t, nil
}

// writeAndSync returns len(p) with an error if the sync has failed.
func (t *thread) writeAndSync(file uintptr, p []byte, offset int64) (written int, err error) {
	var pinner runtime.Pinner
	pinner.Pin(unsafe.SliceData(p))
	defer pinner.Unpin()
	answer, err := t.exchange(C.request{file: C.int64_t(file), offset: C.int64_t(offset), length: C.int64_t(len(p)),
		data: C.uintptr_t(uintptr(unsafe.Pointer(unsafe.SliceData(p))))})
	if err == nil && answer.error != 0 {
		err = syscall.Errno(answer.error)
	}
	return int(answer.written), err
}

func (t *thread) exchange(request C.request) (answer C.answer, err error) {
	if _, err := quiet.Write(uintptr(t.requests), bytesOf(&request)); err != nil {
		return answer, err
	}
	var n int
	pollErr := t.poller.Read(func(fd uintptr) (done bool) {
		n, err = quiet.Read(fd, bytesOf(&answer))
		return err != syscall.EAGAIN
	})
	if n != C.sizeof_answer {
		return answer, cmp.Or(pollErr, err, io.ErrUnexpectedEOF)
	}
	return answer, nil
}

func bytesOf[T any](v *T) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(v)), unsafe.Sizeof(*v)) }

func (t *thread) stop() error { return errors.Join(syscall.Close(t.requests), t.answers.Close()) }
