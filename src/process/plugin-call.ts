/**
 * Set by the kubectl plugin for the `quorate ctl` that it runs, whose connection lasts only as long as that command.
 * A JSON array with the words that run another command of ctl on the same cluster.
 */
export const PLUGIN_CALL_VARIABLE = "KUBECTL_QUORATE_CTL";
