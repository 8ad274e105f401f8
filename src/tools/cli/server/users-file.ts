import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { type FileHandle, open, realpath, rename, rm } from 'node:fs/promises'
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
 * Replaces the users of a file, or creates it for its owner only. The new content is first stored in a temporary file, which is
 * also the lock, so concurrent changes cannot lose each other.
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
        ? `${temporary} exists, because another command is changing the file; if none is running, delete it, or copy it over a damaged ${given}`
        : `--users ${given} cannot be written`,
      { cause },
    )
  const lock = await open(temporary, 'wx', 0o600).catch((cause) => Promise.reject(unwritable(cause)))
  let present: FileHandle | undefined
  let isOverwriting = false
  try {
    const content = await storeChanged(file, lock, change).finally(() => lock.close())
    if (existsSync(file)) {
      present = await open(file, 'r+')
      await syncFolder(file)
      const padded = await makeRoom(present, content)
      isOverwriting = true
      await overwrite(present, padded, content.length)
      await rm(temporary)
    } else await rename(temporary, file)
    await syncFolder(file)
  } catch (error) {
    // The temporary file may be the only complete copy.
    if (!isOverwriting) await rm(temporary, { force: true })
    throw isFenbuError(error) ? error : unwritable(error as Error)
  } finally {
    await present?.close()
  }
}

/** Writes the new content to `copy`, and returns it. */
async function storeChanged(
  file: string,
  copy: FileHandle,
  change: Parameters<typeof changeUsers>[1],
): Promise<Buffer> {
  const present: UsersFile = existsSync(file)
    ? await readUsersFile(file)
    : { format: FORMAT, secret: randomBytes(32).toString('hex'), users: [] }
  const users = change(present.users)
  if (users.length === 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `the last user of ${file} cannot be removed, because a server rejects a file without users and keeps the old ones; add another user first`,
    )

  const content = Buffer.from(`${JSON.stringify({ ...present, users }, undefined, 2)}\n`)
  await copy.writeFile(content)
  await copy.sync()
  return content
}

/**
 * Gives the file and the new content the same length, and returns that content. The padding is white space, so both stay valid,
 * and a full disk fails the change before anything is overwritten.
 */
async function makeRoom(file: FileHandle, content: Buffer): Promise<Buffer> {
  const { size } = await file.stat()
  const padding = Buffer.alloc(Math.abs(content.length - size), ' ')
  if (content.length <= size) return Buffer.concat([content, padding])
  await writeAt(file, padding, size)
  return content
}

/** A new file would lose the access control list of this one, and a container that mounts only this one would not see it. */
async function overwrite(file: FileHandle, padded: Buffer, length: number): Promise<void> {
  await writeAt(file, padded, 0)
  await file.truncate(length)
  await file.sync()
}

async function writeAt(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let done = 0; done < bytes.length; )
    done += (await file.write(bytes, done, bytes.length - done, position + done)).bytesWritten
}

async function syncFolder(file: string): Promise<void> {
  if (process.platform === 'win32') return
  const folder = await open(dirname(file))
  await folder.sync().finally(() => folder.close())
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
