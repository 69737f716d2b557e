/** Two parts of the console's usage page: the clients that write the most, and a warning if the store will soon be full. */
import type { VNode } from "preact";
import { span } from "../../../../src/base/time-text.ts";
import { NEAR_FULL_MS } from "../../../../src/reports/usage-report.ts";
import {
  acceptedBytesPerSecond,
  busiestWriters,
  prefixTextOf,
  rejectedText,
  type Writer,
  type WritersReport,
} from "../../../../src/reports/writers-report.ts";
import { bytes, rough } from "../base/format.ts";
import { Icon } from "../base/icon.tsx";
import type { Known } from "../base/known.ts";
import { Card } from "../base/parts.tsx";
import { linkWith } from "../base/route.ts";
import { Loaded, None } from "../base/states.tsx";
import { type Column, numberColumn, Table } from "../base/table.tsx";

export function NearlyFull({ fullInMs }: WritersReport): VNode | null {
  if (fullInMs === null || fullInMs >= NEAR_FULL_MS) return null;
  return (
    <p class="notice problem nearly-full" role="alert">
      <Icon name="problem" />
      <span>
        <strong>The store reaches its quota in {span(fullInMs)} at the current rate.</strong> The
        cluster then rejects writes. Stop the client that fills it, or raise the quota.
      </span>
    </p>
  );
}

export function Writers({ from }: { readonly from: Known<WritersReport> }): VNode {
  // The period over which the rates are averaged. It is 0 until a report has arrived.
  const windowMs = from.data?.windowMs ?? 0;
  return (
    <Card title="Clients that write most" note={windowMs > 0 && `in the last ${span(windowMs)}`}>
      <Loaded from={from}>
        {({ writers }) =>
          writers.length > 0 ? (
            <Table
              columns={COLUMNS}
              rows={busiestWriters(writers)}
              idOf={({ client, prefix }) => `${prefix.base64} ${client}`}
            />
          ) : (
            <None icon="usage" title="No writes were counted" />
          )
        }
      </Loaded>
    </Card>
  );
}

const COLUMNS: readonly Column<Writer>[] = [
  { title: "Client", cell: ({ client }) => client },
  {
    title: "Writes to",
    isWide: true,
    // An empty prefix stands for the client's other writes, and gets no link. The link shows the usage under the prefix, and
    // resets the page's "Group by" choice (`by`).
    cell: (writer) =>
      writer.prefix.text === "" ? (
        prefixTextOf(writer)
      ) : (
        <a class="key" href={linkWith({ prefix: writer.prefix.text, by: undefined })}>
          {prefixTextOf(writer)}
        </a>
      ),
  },
  numberColumn(
    "Stored writes/s",
    (writer) => writer.writesPerSecond - writer.rejectedPerSecond,
    rough,
  ),
  numberColumn("Stored bytes/s", acceptedBytesPerSecond, bytes),
  {
    title: "Rejected",
    cell: (writer) =>
      writer.rejectedPerSecond === 0
        ? null
        : `${rejectedText(writer)} (${rough(writer.rejectedPerSecond)}/s)`,
  },
  { title: "Members", cell: ({ members }) => members.join(", ") },
];
