import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Expands `~`, unless the path exists as written: the first release kept its data in a directory of that name. */
export function withHome(path: string): string {
  return /^~(?:$|[/\\])/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}
