/**
 * Declares the variable that the kubectl plugin sets when it runs `quorate ctl`. The plugin's connection lasts only as long as
 * that command, so the variable has the words that run another ctl command on the same cluster, as a JSON array.
 */
export const PLUGIN_CALL_VARIABLE = "KUBECTL_QUORATE_CTL";
