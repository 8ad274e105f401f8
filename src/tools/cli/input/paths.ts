import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { cliError } from '../errors.ts'

/**
 * Expands `~` to the home directory. Throws `CLI_ARGUMENT_INVALID` if the path also exists as written, below a directory
 * named `~`: that may be a server's data, and the server would start empty in the home directory.
 */
export function withHome(path: string): string {
  if (!/^~(?:$|[/\\])/.test(path)) return path

  const expanded = join(homedir(), path.slice(1))
  if (existsSync(path))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${path} means ${expanded}, but ${resolve(path)} exists; rename the directory named ~ and give the path of the one that you mean`,
    )
  return expanded
}
