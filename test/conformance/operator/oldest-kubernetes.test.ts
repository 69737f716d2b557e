// @needs oldest-kubernetes, helm
/** The operator can be installed on the oldest Kubernetes that the manual supports. */
import { describeEnd } from "./supported-range.ts";

describeEnd("oldest");
