/**
 * Declares the variable that the kubectl plugin sets when it runs `quorate ctl`. Its value is a JSON array: the words of a
 * command line that runs another ctl command on the same cluster. That is needed because the plugin's connection ends with the
 * current command.
 */
export const PLUGIN_CALL_VARIABLE = "KUBECTL_QUORATE_CTL";
