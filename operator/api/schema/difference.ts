/** The part of the status in which a backup and an archive report members that differ. */
import { type ObjectNode, list, object, string, time } from "./node.ts";

export const SEEN_DIFFERENCE: ObjectNode = object(
  "SeenDifference",
  "Set if the members had different data when one of them was chosen for a snapshot. The operator then compares them at once.",
  {
    time: time("When the difference was seen.", { required: true }),
    members: list(
      "The members whose data was not the most common.",
      string("Name of a member.", { maxLength: 253 }),
      { required: true, maxItems: 32 },
    ),
  },
);
