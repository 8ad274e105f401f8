import { existsSync } from 'node:fs'
import { Command } from 'commander'
import { cliError } from '../errors.ts'
import { readNewPassword } from '../input/password-input.ts'
import { withHome } from '../input/paths.ts'
import { printMessage } from '../output/output.ts'
import { printTable } from '../output/table.ts'
import { startCommand } from '../server/start-command.ts'
import { changeUsers, type FileUser, isUserName, readUsersFile } from '../server/users-file.ts'

interface Flags {
  readonly users: string
}

interface AddFlags extends Flags {
  readonly admin?: true
  readonly vhost?: readonly string[]
}

const ALL_PERMISSIONS = { configure: '.*', write: '.*', read: '.*' }
/** Limit of the coordination server on `name:password`. */
const CREDENTIAL_BYTES_MAX = 256

const EXAMPLES = `
Examples:
  fenbu user add shop --users users.json                     ask for a password; create the file if needed
  fenbu user add ops --admin --users users.json < password   read the password from standard input
  fenbu server --users users.json                            admit only these users, on all protocols

A running server reloads the file when it changes. All members of a cluster need the same file, which also holds their secret.
These commands rewrite it in place and without its comments, so it keeps its owner and permissions.`

export function userCommand(): Command {
  const subcommand = (name: string, description: string): Command =>
    new Command(name).description(description).requiredOption('--users <file>', 'the users file', withHome)
  return new Command('user')
    .description("Add, list and remove the users in a server's users file.")
    .addHelpText('after', EXAMPLES)
    .addCommand(
      subcommand('add', 'Add a user, with a password from a prompt or from standard input.')
        .argument('<name>')
        .option('--admin', 'bypass the ACLs of znodes, and administer the broker')
        .option(
          '--vhost <name>',
          'virtual host in which the user gets all permissions; may be repeated (default: /)',
          (host: string, before: readonly string[] = []) => [...before, host],
        )
        .action(add),
    )
    .addCommand(subcommand('password', "Change a user's password.").argument('<name>').action(changePassword))
    .addCommand(
      subcommand('remove', 'Remove a user, unless it is the last one.').argument('<name>').action(remove),
    )
    .addCommand(subcommand('list', 'List the users.').action(list))
}

async function add(name: string, { users: file, admin, vhost = ['/'] }: AddFlags): Promise<void> {
  // The name is not shown, because it may be given as name:password.
  if (!isUserName(name))
    throw cliError('CLI_ARGUMENT_INVALID', 'a name must not be empty or contain colons or spaces')
  if (vhost.some((host) => host === '' || Buffer.byteLength(host) > 255))
    throw cliError('CLI_ARGUMENT_INVALID', '--vhost takes a name of 1 to 255 bytes')
  const absentFrom = (users: readonly FileUser[]): readonly FileUser[] => {
    if (!users.some((user) => user.name === name)) return users
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${file} already has the user ${name}; fenbu user password changes the password`,
    )
  }
  if (existsSync(file)) absentFrom((await readUsersFile(file)).users)
  const permissions = Object.fromEntries(vhost.map((host) => [host, ALL_PERMISSIONS]))
  const user = { name, passwordHash: await newPasswordHash(name), ...(admin && { admin }), permissions }
  await changeUsers(file, (users) => [...absentFrom(users), user])
  printMessage(
    `added ${name}; a server that runs with this file reloads it; start one with: ${startCommand({ users: file })}`,
  )
}

async function changePassword(name: string, { users: file }: Flags): Promise<void> {
  indexOf(name, (await readUsersFile(file)).users, file)
  const passwordHash = await newPasswordHash(name)
  await changeUsers(file, (users) => {
    const index = indexOf(name, users, file)
    return users.with(index, { ...users[index]!, passwordHash })
  })
  printMessage(
    `changed the password of ${name}; servers reload the file within seconds, and open connections stay`,
  )
}

async function remove(name: string, { users: file }: Flags): Promise<void> {
  await changeUsers(file, (users) => users.toSpliced(indexOf(name, users, file), 1))
  printMessage(`removed ${name}; servers reload the file within seconds, and close this user's connections`)
}

async function list({ users: file }: Flags): Promise<void> {
  const { users } = await readUsersFile(file)
  printTable(
    ['USER', 'ADMIN', 'VHOSTS'],
    users.map(({ name, admin = false, permissions }) => [
      name,
      `${admin}`,
      Object.keys(permissions).join() || '-',
    ]),
  )
}

function indexOf(name: string, users: readonly FileUser[], file: string): number {
  const index = users.findIndex((user) => user.name === name)
  if (index < 0)
    throw cliError('CLI_ARGUMENT_INVALID', `${file} has no such user; fenbu user list shows the names`)
  return index
}

async function newPasswordHash(name: string): Promise<string> {
  const { hashPassword } = await import('../../../platform/host/index.ts')
  const password = await readNewPassword()
  if (Buffer.byteLength(`${name}:${password}`) > CREDENTIAL_BYTES_MAX)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `name and password together exceed ${CREDENTIAL_BYTES_MAX - 1} bytes`,
    )
  return await hashPassword(password)
}
