/** Metrics `process_…` and `os_fd_…` of the operating system, with the names that all Prometheus client libraries use. */
import { readFileSync } from "node:fs";
import type { Registry } from "prom-client";
import { expose, prefixed } from "../../../src/process/metrics.ts";
import { fromProc, readSoftLimit, countOpenFiles } from "../../base/runtime/process-limits.ts";

const MICROSECONDS_PER_SECOND = 1e6;

export function exposeProcess(registry: Registry): void {
  exposeTraffic(registry);
  const { gauge, counter } = prefixed(registry, "");
  const startedAt = Date.now() / 1000 - process.uptime();
  const openFilesMax = readSoftLimit("Max open files");
  const addressSpaceBytesMax = readSoftLimit("Max address space");
  counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / MICROSECONDS_PER_SECOND;
  });
  gauge(
    "process_start_time_seconds",
    "Start time of the process since unix epoch in seconds.",
    () => startedAt,
  );
  gauge("process_resident_memory_bytes", "Resident memory size in bytes.", () =>
    process.memoryUsage.rss(),
  );
  gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", virtualBytes);
  gauge(
    "process_virtual_memory_max_bytes",
    "Maximum amount of virtual memory available in bytes.",
    () => addressSpaceBytesMax,
  );
  gauge("process_open_fds", "Number of open file descriptors.", countOpenFiles);
  gauge("process_max_fds", "Maximum number of open file descriptors.", () => openFilesMax);
  gauge("os_fd_used", "The number of used file descriptors.", countOpenFiles);
  gauge("os_fd_limit", "The file descriptor limit.", () => openFilesMax);
}

function virtualBytes(): number {
  return fromProc(() => {
    const kibibytes = /^VmSize:\s*(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
    return Number(kibibytes) * 1024;
  });
}

/** Exposes the network traffic. The counters cover the whole network namespace of the process, which in Kubernetes is the pod. */
function exposeTraffic(registry: Registry): void {
  const counter = (name: string, help: string, field: string): void =>
    expose(registry, "counter", name, help, () => readIpCounter(field));
  counter(
    "process_network_receive_bytes_total",
    "Number of bytes received by the process over the network.",
    "InOctets",
  );
  counter(
    "process_network_transmit_bytes_total",
    "Number of bytes sent by the process over the network.",
    "OutOctets",
  );
}

/** Returns an IP counter from /proc/self/net/netstat, which has a line with names, followed by a line with values. */
function readIpCounter(field: string): number {
  return fromProc(() => {
    const lines = readFileSync("/proc/self/net/netstat", "utf8").split("\n");
    const [names = [], values = []] = lines
      .filter((line) => line.startsWith("IpExt:"))
      .map((line) => line.split(" "));
    return Number(values[names.indexOf(field)] ?? 0);
  });
}
