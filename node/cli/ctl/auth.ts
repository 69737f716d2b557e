/**
 * The commands `quorate ctl auth ...` and `quorate ctl user ...`, which behave like those of etcdctl. `misuse` is etcdctl's error
 * message for a wrong number of arguments.
 */
import type { AuthUserGetResponse } from "../../../src/api/gen/auth-service.ts";
import { Auth } from "../../../src/api/gen/methods.ts";
import { ClientError } from "../../../src/client/client.ts";
import * as flag from "../../../src/process/flag.ts";
import { actsAsEtcdTool } from "../../base/runtime/program.ts";
import { type Context, command, headerFields } from "./context.ts";
import { badArgs } from "./exit.ts";
import { FIELD_FORMATS, MESSAGE_FORMATS } from "./globals.ts";
import { roleText } from "./role.ts";

const INTERACTIVE = {
  interactive: flag.boolean(
    true,
    "prompt for the password; if false, read the password from standard input",
  ),
};

async function readNewPassword(ctl: Context<typeof INTERACTIVE>, user: string): Promise<string> {
  if (!ctl.flags.interactive) {
    // etcdctl silently takes only the first word.
    const [word = "", ...more] = await ctl.input.words();
    if (more.length === 0 || actsAsEtcdTool()) return word;
    throw badArgs(
      "with --interactive=false, a password cannot have spaces. Remove that flag, and give the password twice",
    );
  }
  const first = await ctl.input.password(`Password of ${user}: `);
  if (first === "") throw badArgs("empty password");
  const prompt = `Type password of ${user} again for confirmation: `;
  const second = await ctl.input.password(prompt);
  if (first !== second) throw badArgs("given passwords are different");
  return first;
}

export const AUTH_COMMANDS = [
  command({
    words: "auth enable",
    help: "enables authentication",
    misuse: "auth enable command does not accept any arguments",
    async run(ctl) {
      const { auth } = await ctl.client();
      try {
        await auth.enable();
      } catch (thrown) {
        if (!(thrown instanceof ClientError && thrown.is("rootRoleNotExist"))) throw thrown;
        // The user root exists, but lacks the role root. Create and grant that role, and try again.
        await auth.addRole("root");
        await auth.grantRole("root", "root");
        await auth.enable();
      }
      ctl.print("Authentication Enabled\n");
    },
  }),
  command({
    words: "auth disable",
    help: "disables authentication",
    misuse: "auth disable command does not accept any arguments",
    async run(ctl) {
      await (await ctl.client()).auth.disable();
      ctl.print("Authentication Disabled\n");
    },
  }),
  command({
    words: "auth status",
    help: "prints whether authentication is enabled",
    formats: MESSAGE_FORMATS,
    misuse: "auth status command does not accept any arguments",
    async run(ctl) {
      const answer = await (await ctl.client()).call(Auth.authStatus, {}, "read");
      ctl.show({
        message: ["AuthStatusResponse", answer],
        simple: () =>
          `Authentication Status: ${answer.enabled}\nAuthRevision: ${answer.authRevision}\n`,
      });
    },
  }),
  command({
    words: "user add",
    usage: "NAME[:PASSWORD]",
    help: "adds a user",
    flags: {
      ...INTERACTIVE,
      "new-user-password": flag.text("", "password of the new user"),
      "no-password": flag.boolean(
        false,
        "create a user without a password, who can log in only with a client certificate",
      ),
    },
    formats: FIELD_FORMATS,
    misuse: "user add command requires user name as its argument",
    async run(ctl, [given]) {
      const noPassword = ctl.flags["no-password"];
      const fromFlag = ctl.flags["new-user-password"];
      const colon = given.indexOf(":");
      let name = given;
      let password = "";
      // The argument is split into NAME:PASSWORD only if no flag decides the password. Otherwise a colon is part of the name.
      if (!noPassword) {
        if (fromFlag !== "") password = fromFlag;
        else if (colon < 0) password = await readNewPassword(ctl, given);
        else {
          [name, password] = [given.slice(0, colon), given.slice(colon + 1)];
          if (name === "") throw badArgs("empty user name is not allowed");
        }
      }
      const request = { name, password, options: { noPassword }, hashedPassword: "" };
      const answer = await (await ctl.client()).call(Auth.userAdd, request, "write");
      ctl.show({
        message: ["AuthUserAddResponse", answer],
        simple: () => `User ${name} created\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "user delete",
    usage: "NAME",
    help: "deletes a user",
    formats: FIELD_FORMATS,
    misuse: "user delete command requires user name as its argument",
    async run(ctl, [name]) {
      const answer = await (await ctl.client()).call(Auth.userDelete, { name }, "write");
      ctl.show({
        message: ["AuthUserDeleteResponse", answer],
        simple: () => `User ${name} deleted\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "user get",
    usage: "NAME",
    help: "prints the roles of a user",
    flags: { detail: flag.boolean(false, "print the permissions of each role too") },
    formats: ({ flags }) => (flags.detail ? FIELD_FORMATS : MESSAGE_FORMATS),
    misuse: "user get command requires user name as its argument",
    async run(ctl, [name]) {
      const client = await ctl.client();
      const answer: AuthUserGetResponse = await client.call(Auth.userGet, { name }, "read");
      if (!ctl.flags.detail) {
        ctl.show({
          message: ["AuthUserGetResponse", answer],
          simple: () => `User: ${name}\nRoles:${answer.roles.map((role) => ` ${role}`).join("")}\n`,
        });
        return;
      }
      ctl.print(`User: ${name}\n`);
      for (const role of answer.roles) {
        const found = await client.call(Auth.roleGet, { role }, "read");
        ctl.print("\n");
        ctl.show(roleText(role, found, ctl.isHex));
      }
    },
  }),
  command({
    words: "user list",
    help: "lists the users",
    formats: MESSAGE_FORMATS,
    misuse: "user list command requires no arguments",
    async run(ctl) {
      const answer = await (await ctl.client()).call(Auth.userList, {}, "read");
      ctl.show({
        message: ["AuthUserListResponse", answer],
        simple: () => answer.users.map((name) => `${name}\n`).join(""),
      });
    },
  }),
  command({
    words: "user passwd",
    usage: "NAME",
    help: "changes a user's password",
    flags: INTERACTIVE,
    formats: FIELD_FORMATS,
    misuse: "user passwd command requires user name as its argument",
    async run(ctl, [name]) {
      const password = await readNewPassword(ctl, name);
      const request = { name, password, hashedPassword: "" };
      const answer = await (await ctl.client()).call(Auth.userChangePassword, request, "write");
      ctl.show({
        message: ["AuthUserChangePasswordResponse", answer],
        simple: () => "Password updated\n",
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "user grant-role",
    usage: "NAME ROLE",
    help: "grants a role to a user",
    formats: FIELD_FORMATS,
    misuse: "user grant command requires user name and role name as its argument",
    async run(ctl, [user, role]) {
      const answer = await (await ctl.client()).call(Auth.userGrantRole, { user, role }, "write");
      ctl.show({
        message: ["AuthUserGrantRoleResponse", answer],
        simple: () => `Role ${role} is granted to user ${user}\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
  command({
    words: "user revoke-role",
    usage: "NAME ROLE",
    help: "revokes a role from a user",
    formats: FIELD_FORMATS,
    misuse: "user revoke-role requires user name and role name as its argument",
    async run(ctl, [name, role]) {
      const answer = await (await ctl.client()).call(Auth.userRevokeRole, { name, role }, "write");
      ctl.show({
        message: ["AuthUserRevokeRoleResponse", answer],
        simple: () => `Role ${role} is revoked from user ${name}\n`,
        fields: () => headerFields(answer.header, ctl.isHex),
      });
    },
  }),
];
