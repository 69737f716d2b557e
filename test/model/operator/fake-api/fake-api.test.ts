import { describe } from "node:test";
import { contract } from "../contract/contract.ts";
import { DEFINED } from "../contract/defaulting.ts";
import { customKind } from "./kinds.ts";
import { FakeApi } from "./fake-api.ts";
import { VirtualTime } from "../virtual-time.ts";
import { WIDGET_KIND } from "../contract/widgets.ts";

describe("the fake API server", () => {
  contract(async () => {
    const time = new VirtualTime();
    const kinds = [WIDGET_KIND, ...DEFINED.map((resource) => customKind(resource))];
    const fake = new FakeApi({ time, kinds, namespaces: ["n"] });
    return {
      api: fake.operator,
      other: fake.as("somebody-else"),
      namespace: "n",
      until: (what, holds) => time.until(what, 120_000, holds),
    };
  });
});
