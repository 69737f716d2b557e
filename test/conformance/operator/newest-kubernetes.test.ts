// @needs control-plane, helm
/** The operator can be installed on the newest Kubernetes. */
import { describeEnd } from "./supported-range.ts";

describeEnd("newest");
