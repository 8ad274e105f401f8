import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isFenbuError, PASSWORD_HASH } from '../../../platform/base/index.ts'
import type { UserDefinition } from '../../../server/broker/index.ts'
import { cliError } from '../errors.ts'
import { readJsonFile } from '../input/json-file.ts'

const FORMAT = 1
const SECRET_LENGTH_MIN = 16
const ACCESSES = ['configure', 'write', 'read'] as const

/** A user of all protocols. */
export interface FileUser {
  readonly name: string
  readonly passwordHash: string
  /** Bypasses the ACLs of znodes, and administers the broker. */
  readonly admin?: boolean
  /** The broker's permissions by virtual host. */
  readonly permissions: UserDefinition['permissions']
}

/** The file of `--users`. */
export interface UsersFile {
  readonly format: typeof FORMAT
  /** The secret of the cluster's members and of backups. Its challenge-response protocol needs it in clear text. */
  readonly secret: string
  readonly users: readonly FileUser[]
}

/** Throws `CLI_ARGUMENT_INVALID`. */
export async function readUsersFile(file: string): Promise<UsersFile> {
  const content = await readJsonFile('--users', file)
  const problem = problemOf(content)
  if (problem !== undefined) throw cliError('CLI_ARGUMENT_INVALID', `--users ${file}: ${problem}`)
  return content as UsersFile
}

/**
 * Replaces the users of a file atomically, or creates it for its owner only. An existing file keeps its owner, group and
 * mode. The new file's temporary name is also the lock, so concurrent changes cannot lose each other.
 *
 * Throws `CLI_ARGUMENT_INVALID`, also for a result that a server would reject, and then changes nothing.
 */
export async function changeUsers(
  given: string,
  change: (users: readonly FileUser[]) => readonly FileUser[],
): Promise<void> {
  const file = existsSync(given) ? await realpath(given) : given
  const temporary = `${file}.lock`
  const unwritable = (cause: NodeJS.ErrnoException): Error =>
    cliError(
      'CLI_ARGUMENT_INVALID',
      cause.code === 'EEXIST'
        ? `${temporary} exists, because another command is changing the file; if none is running, delete it`
        : `--users ${given} cannot be written`,
      { cause },
    )
  const handle = await open(temporary, 'wx', 0o600).catch((cause) => Promise.reject(unwritable(cause)))
  try {
    await writeChanged(file, handle, change).finally(() => handle.close())
    await rename(temporary, file)
  } catch (error) {
    await rm(temporary, { force: true })
    throw isFenbuError(error) ? error : unwritable(error as Error)
  }
  if (process.platform === 'win32') return
  const folder = await open(dirname(file))
  await folder.sync().finally(() => folder.close())
}

async function writeChanged(
  file: string,
  handle: FileHandle,
  change: Parameters<typeof changeUsers>[1],
): Promise<void> {
  let present: UsersFile = { format: FORMAT, secret: randomBytes(32).toString('hex'), users: [] }
  if (existsSync(file)) {
    present = await readUsersFile(file)
    await copyAccess(file, handle)
  }

  const users = change(present.users)
  if (users.length === 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `the last user of ${file} cannot be removed, because a server rejects a file without users and keeps the old ones; add another user first`,
    )
  await handle.writeFile(`${JSON.stringify({ ...present, users }, undefined, 2)}\n`)
  await handle.sync()
}

/** The server may run under another account than this command, and must be able to read the new file too. */
async function copyAccess(file: string, to: FileHandle): Promise<void> {
  const { uid, gid, mode } = await stat(file)
  try {
    await to.chown(uid, gid)
  } catch (cause) {
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${file} was not changed, because this account cannot keep its owner ${uid} and its group ${gid}; run the command as root`,
      { cause },
    )
  }
  await to.chmod(mode & 0o777)
}

/** ZooKeeper's protocol and HTTP end the name at the first colon. */
export function isUserName(name: unknown): name is string {
  return typeof name === 'string' && /^[^:\s\p{C}]+$/u.test(name)
}

/** No message shows a value other than a name, because it may be a password. */
function problemOf(content: unknown): string | undefined {
  if (Array.isArray(content))
    return 'this is a list, as for --amqp-users; create a users file with fenbu user add'
  if (!isObject(content) || typeof content['format'] !== 'number')
    return 'it has no number "format"; create a users file with fenbu user add'
  const { format, secret, users } = content
  if (format !== FORMAT) return `it has format ${format}, and this version of fenbu reads format ${FORMAT}`
  const unknown = unknownKey(content, ['format', 'secret', 'users'])
  if (unknown !== undefined) return unknown
  if (typeof secret !== 'string' || secret.length < SECRET_LENGTH_MIN)
    return `"secret" must be a string of at least ${SECRET_LENGTH_MIN} characters`
  if (!Array.isArray(users)) return '"users" must be a list'
  const names = new Set<string>()
  for (const [index, user] of users.entries()) {
    if (!isObject(user) || !isUserName(user['name']))
      return `users[${index}] needs a "name" without colons and spaces`
    const problem = names.has(user['name']) ? 'it occurs twice' : problemOfUser(user)
    if (problem !== undefined) return `user ${JSON.stringify(user['name'])}: ${problem}`
    names.add(user['name'])
  }
  return undefined
}

function problemOfUser(user: Record<string, unknown>): string | undefined {
  const { passwordHash, admin = false, permissions } = user
  const unknown = unknownKey(user, ['name', 'passwordHash', 'admin', 'permissions'])
  if (unknown !== undefined) return unknown
  if (typeof passwordHash !== 'string' || !PASSWORD_HASH.test(passwordHash))
    return '"passwordHash" is not a hash of fenbu user add; delete the entry, and add the user again'
  if (typeof admin !== 'boolean') return '"admin" must be true or false'
  if (!isObject(permissions)) return '"permissions" must be an object with a key for each virtual host'
  const invalid = Object.entries(permissions).find(
    ([, rights]) =>
      !isObject(rights) ||
      unknownKey(rights, ACCESSES) ||
      !ACCESSES.every((access) => isPattern(rights[access])),
  )
  return (
    invalid &&
    `the permissions in ${JSON.stringify(invalid[0])} must be the regular expressions ${ACCESSES.join(', ')}`
  )
}

function unknownKey(object: object, known: readonly string[]): string | undefined {
  const key = Object.keys(object).find((one) => !known.includes(one))
  return key === undefined
    ? undefined
    : `${JSON.stringify(key)} is not a known key; valid keys are ${known.join(', ')}`
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isPattern(pattern: unknown): boolean {
  try {
    return typeof pattern === 'string' && new RegExp(pattern, 'u') !== undefined
  } catch {
    return false
  }
}
