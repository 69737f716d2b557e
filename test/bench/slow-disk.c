/*
 * slow-disk MICROSECONDS PROGRAM ARGUMENT...: runs a program, under the same process ID, and delays each of its durable writes:
 * fsync, fdatasync, and writes to a file that was opened with O_DSYNC or O_SYNC. Needs Linux 5.19, but no privileges.
 *
 * A preloaded library would miss Go's system calls, so a seccomp filter hands them to a supervisor. The filter sees only numbers,
 * and must not stop ordinary writes, of which etcd makes many. So the supervisor opens the synchronous files itself, and gives
 * them descriptors in a range of their own. Calls of different threads wait at the same time, as they do on a network disk.
 *
 * If an argument is --data-dir=DIR and the file DIR.delays exists, that file holds a `struct delay` for writes and one for reads,
 * which replace MICROSECONDS and may change at any time. Reads are pread, stat and statfs of DIR and its files, cached or not.
 * One with RWF_NOWAIT fails meanwhile, as if nothing were cached. Reads of mapped memory are no system calls, and never wait.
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
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { FIRST_FD = 4000, END_FD = 4096, WAITING_MAX = 1024, SECOND_NS = 1000000000, RECHECK_NS = 10000000 };
enum { WRITES, READS };

/* `ms` may be infinite. `held` counts the calls that were delayed. */
struct delay { double ms, held; };
static struct delay fixed[2];
static volatile struct delay *delays = fixed;
/* Null if the delays are fixed. */
static const char *data_dir;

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
      /* With fixed delays, reads do not pay for a visit to the supervisor. */
      JUMP(BPF_JGE, 0, data_dir != NULL, 0),
      PASS,
      STOP_CALL(SYS_pread64),
      STOP_CALL(SYS_preadv),
      STOP_CALL(SYS_preadv2),
      STOP_CALL(SYS_statx),
      STOP_CALL(SYS_newfstatat),
      STOP_CALL(SYS_statfs),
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

/* `path` has PATH_MAX bytes, all zero. */
static int read_path(pid_t thread, uint64_t address, char *path) {
  char memory_path[64];
  snprintf(memory_path, sizeof memory_path, "/proc/%d/mem", thread);
  int memory = open(memory_path, O_RDONLY);
  int is_read = pread(memory, path, PATH_MAX - 1, address) > 0;
  close(memory);
  return is_read;
}

/* Returns WRITES or READS, or -1 for a read outside the data directory. */
static int kind_of(const struct seccomp_notif *call) {
  char link[64], path[PATH_MAX] = {0};
  int nr = call->data.nr;
  if (nr == SYS_statfs) read_path(call->pid, call->data.args[0], path);
  else if (nr == SYS_statx || nr == SYS_newfstatat) read_path(call->pid, call->data.args[1], path);
  else if (nr != SYS_pread64 && nr != SYS_preadv && nr != SYS_preadv2) return WRITES;
  snprintf(link, sizeof link, "/proc/%d/fd/%d", call->pid, (int)call->data.args[0]);
  if (path[0] == 0 && readlink(link, path, sizeof path - 1) < 0) return -1;
  size_t length = strlen(data_dir);
  return strncmp(path, data_dir, length) == 0 && (path[length] == '/' || path[length] == 0) ? READS : -1;
}

/* Answers an openat. Both processes have the same working directory. */
static void open_for(int listener, const struct seccomp_notif *call) {
  char path[PATH_MAX] = {0};
  need(read_path(call->pid, call->data.args[1], path), "slow-disk: reading a path");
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

static void resume(int listener, uint64_t id) {
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE});
}

/* A new delay also applies to the calls that are waiting, so a stall can end. */
static void supervise(int listener) {
  struct { uint64_t id; int64_t since_ns; int kind; } waiting[WAITING_MAX];
  prctl(PR_SET_TIMERSLACK, 1);
  for (int count = 0;;) {
    int64_t sleep_ns = count == 0 ? SECOND_NS : RECHECK_NS;
    int kept = 0;
    for (int at = 0; at < count; at++) {
      double left_ns = delays[waiting[at].kind].ms * 1e6 - (now_ns() - waiting[at].since_ns);
      if (left_ns <= 0) {
        resume(listener, waiting[at].id);
        continue;
      }
      if (left_ns < sleep_ns) sleep_ns = left_ns;
      waiting[kept++] = waiting[at];
    }
    count = kept;
    struct pollfd calls = {listener, count < WAITING_MAX ? POLLIN : 0, 0};
    ppoll(&calls, 1, &(struct timespec){sleep_ns / SECOND_NS, sleep_ns % SECOND_NS}, NULL);
    if (calls.revents & POLLHUP) return;
    struct seccomp_notif call = {0};
    if (!(calls.revents & POLLIN) || ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
    if (call.data.nr == SYS_openat) {
      open_for(listener, &call);
      continue;
    }
    int kind = delays[WRITES].ms > 0 || delays[READS].ms > 0 ? kind_of(&call) : -1;
    if (kind < 0 || delays[kind].ms == 0) {
      resume(listener, call.id);
      continue;
    }
    if (call.data.nr == SYS_preadv2 && (call.data.args[5] & RWF_NOWAIT)) {
      ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = call.id, .error = -EAGAIN});
      continue;
    }
    delays[kind].held++;
    waiting[count].id = call.id;
    waiting[count].kind = kind;
    waiting[count++].since_ns = now_ns();
  }
}

static void map_delays(char **words) {
  static const char flag[] = "--data-dir=";
  for (; *words != NULL; words++) {
    if (strncmp(*words, flag, strlen(flag)) != 0) continue;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.delays", *words + strlen(flag));
    int fd = open(path, O_RDWR);
    if (fd < 0) continue;
    data_dir = *words + strlen(flag);
    delays = mmap(NULL, sizeof fixed, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    need(delays != MAP_FAILED, path);
    close(fd);
  }
}

int main(int count, char **words) {
  errno = EINVAL;
  need(count > 2, "usage: slow-disk MICROSECONDS PROGRAM ARGUMENT...");
  fixed[WRITES].ms = atof(words[1]) / 1000;
  map_delays(words);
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
    supervise(listener);
    _exit(0);
  }
  /* Where Yama is on, a child may read its parent's memory only with this consent. */
  prctl(PR_SET_PTRACER, supervisor);
  listener = install_filter();
  need(write(channel[1], &listener, sizeof listener) > 0, "slow-disk: write");
  execvp(words[2], words + 2);
  need(0, words[2]);
}
