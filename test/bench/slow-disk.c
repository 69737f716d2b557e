/*
 * slow-disk MICROSECONDS PROGRAM ARGUMENT...: runs a program, under the same process ID, and delays each of its durable writes:
 * fsync, fdatasync, and writes to a file that was opened with O_DSYNC or O_SYNC. Needs Linux 5.19, but no privileges.
 *
 * A preloaded library would miss Go's system calls, so a seccomp filter hands them to a supervisor. The filter sees only numbers,
 * and must not stop ordinary writes, of which etcd makes many. So the supervisor opens the synchronous files itself, and gives
 * them descriptors in a range of their own. Calls of different threads wait at the same time, as they do on a network disk.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { FIRST_FD = 4000, END_FD = 4096, WAITING_MAX = 1024, SECOND_NS = 1000000000 };

static void need(int holds, const char *what) {
  if (holds) return;
  perror(what);
  _exit(1);
}

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define JUMP(test, value, yes, no) BPF_JUMP(BPF_JMP | test | BPF_K, value, yes, no)
#define STOP BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)
#define PASS BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define STOP_CALL(call) JUMP(BPF_JEQ, call, 0, 1), STOP
#define STOP_CALL_IF(call, argument, test, value) JUMP(BPF_JEQ, call, 0, 4), LOAD(args[argument]), JUMP(test, value, 0, 1), STOP, PASS
#define STOP_WRITE(call) STOP_CALL_IF(call, 0, BPF_JGE, FIRST_FD)

/* Returns the descriptor on which the stopped calls arrive. */
static int install_filter(void) {
  struct sock_filter code[] = {
      LOAD(nr),
      STOP_CALL(SYS_fsync),
      STOP_CALL(SYS_fdatasync),
      STOP_CALL_IF(SYS_openat, 2, BPF_JSET, O_DSYNC),
      STOP_WRITE(SYS_write),
      STOP_WRITE(SYS_writev),
      STOP_WRITE(SYS_pwrite64),
      STOP_WRITE(SYS_pwritev),
      STOP_WRITE(SYS_pwritev2),
      PASS,
  };
  struct sock_fprog program = {sizeof code / sizeof *code, code};
  need(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0, "slow-disk: no_new_privs");
  /* Otherwise a signal, with which Go preempts, would start the wait again. */
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
  need(listener >= 0, "slow-disk: seccomp");
  return listener;
}

static int free_descriptor(pid_t thread) {
  for (int fd = FIRST_FD; fd < END_FD; fd++) {
    char link[64];
    snprintf(link, sizeof link, "/proc/%d/fdinfo/%d", thread, fd);
    if (access(link, F_OK) != 0) return fd;
  }
  return -1;
}

/* Answers an openat. Both processes have the same working directory. */
static void open_for(int listener, const struct seccomp_notif *call) {
  char memory_path[64], path[PATH_MAX] = {0};
  snprintf(memory_path, sizeof memory_path, "/proc/%d/mem", call->pid);
  int memory = open(memory_path, O_RDONLY);
  need(memory >= 0 && pread(memory, path, sizeof path - 1, call->data.args[1]) > 0, "slow-disk: reading a path");
  close(memory);
  int flags = call->data.args[2];
  int fd = open(path, flags, (mode_t)call->data.args[3]);
  if (fd < 0) {
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = call->id, .error = -errno});
    return;
  }
  struct seccomp_notif_addfd add = {
      .id = call->id,
      .flags = SECCOMP_ADDFD_FLAG_SETFD | SECCOMP_ADDFD_FLAG_SEND,
      .srcfd = fd,
      .newfd = free_descriptor(call->pid),
      .newfd_flags = flags & O_CLOEXEC,
  };
  need(ioctl(listener, SECCOMP_IOCTL_NOTIF_ADDFD, &add) >= 0, "slow-disk: passing a descriptor");
  close(fd);
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * SECOND_NS + now.tv_nsec;
}

/* All calls wait equally long, so they continue in the order of their arrival. */
static void supervise(int listener, int64_t delay_ns) {
  struct { uint64_t id; int64_t due_ns; } waiting[WAITING_MAX];
  prctl(PR_SET_TIMERSLACK, 1);
  for (uint64_t first = 0, end = 0;;) {
    int64_t left_ns = first == end ? SECOND_NS : waiting[first % WAITING_MAX].due_ns - now_ns();
    if (left_ns <= 0) {
      struct seccomp_notif_resp go = {.id = waiting[first++ % WAITING_MAX].id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
      ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &go);
      continue;
    }
    struct pollfd calls = {listener, end - first < WAITING_MAX ? POLLIN : 0, 0};
    ppoll(&calls, 1, &(struct timespec){left_ns / SECOND_NS, left_ns % SECOND_NS}, NULL);
    if (calls.revents & POLLHUP) return;
    struct seccomp_notif call = {0};
    if (!(calls.revents & POLLIN) || ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
    if (call.data.nr == SYS_openat) {
      open_for(listener, &call);
    } else {
      waiting[end % WAITING_MAX].id = call.id;
      waiting[end++ % WAITING_MAX].due_ns = now_ns() + delay_ns;
    }
  }
}

int main(int count, char **words) {
  errno = EINVAL;
  need(count > 2, "usage: slow-disk MICROSECONDS PROGRAM ARGUMENT...");
  struct rlimit files;
  need(getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_max >= END_FD, "slow-disk: the limit of open files is below 4096");
  files.rlim_cur = files.rlim_max;
  int channel[2], listener;
  need(setrlimit(RLIMIT_NOFILE, &files) == 0 && pipe2(channel, O_CLOEXEC) == 0, "slow-disk: setup");
  /* The supervisor starts before the filter, which must not apply to it, and shares the descriptors until the exec. */
  pid_t supervisor = syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0);
  need(supervisor >= 0, "slow-disk: clone");
  if (supervisor == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    need(read(channel[0], &listener, sizeof listener) > 0, "slow-disk: read");
    supervise(listener, atoll(words[1]) * 1000);
    _exit(0);
  }
  /* Where Yama is on, a child may read its parent's memory only with this consent. */
  prctl(PR_SET_PTRACER, supervisor);
  listener = install_filter();
  need(write(channel[1], &listener, sizeof listener) > 0, "slow-disk: write");
  execvp(words[2], words + 2);
  need(0, words[2]);
}
