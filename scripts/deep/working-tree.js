import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { lstatSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { inputFinder } from './inputs.js'

/**
 * Reads every file that git does not ignore. The hash of a part's inputs needs no history, so it also
 * holds after commits are rewritten, and in a shallow clone.
 */
export function readWorkingTree(root) {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 })
  const paths = git('ls-files', '-z', '--cached', '--others', '--exclude-standard')
  const entries = paths.split('\0').map((path) => [path, contentOf(join(root, path))])
  const files = new Map(entries.filter(([, content]) => content))
  const findInputs = inputFinder(files)

  function inputsOf({ roots, tools = [] }) {
    return [...new Set([...findInputs(roots), ...tools.filter((path) => files.has(path))])].sort()
  }

  function hashOf(part) {
    const hash = createHash('sha256').update(JSON.stringify(part.settings ?? part.items))
    for (const path of inputsOf(part)) {
      const content = files.get(path)
      hash.update(`${path}\0${content.length}\0`).update(content)
    }
    return hash.digest('hex').slice(0, 16)
  }

  return {
    commit: git('rev-parse', 'HEAD').slice(0, 12),
    uncommittedChanges: git('status', '--porcelain', '--untracked-files=all') !== '',
    inputsOf,
    hashOf,
  }
}

/** Undefined for a deleted file and for a nested repository. */
function contentOf(path) {
  const stats = lstatSync(path, { throwIfNoEntry: false })
  if (stats?.isSymbolicLink()) return readlinkSync(path, 'buffer')
  return stats?.isFile() ? readFileSync(path) : undefined
}
