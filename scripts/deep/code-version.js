import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { lstatSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { RECORD_DIRECTORY } from './record.js'

const WITHOUT_RECORD = ['--', '.', `:(exclude)${RECORD_DIRECTORY}`]

/**
 * Identifies the code in the working tree. `codeHash` covers every file that git does not ignore, except the record. It
 * needs no history, so it also holds after the record is committed, after commits are rewritten, and in a shallow clone.
 */
export function codeVersion(root) {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 })
  const paths = git('ls-files', '-z', '--cached', '--others', '--exclude-standard', ...WITHOUT_RECORD)
  const hash = createHash('sha256')
  for (const path of new Set(paths.split('\0').filter(Boolean).sort())) {
    const content = contentOf(join(root, path))
    if (content) hash.update(`${path}\0${content.length}\0`).update(content)
  }
  return {
    commit: git('rev-parse', 'HEAD').slice(0, 12),
    uncommittedChanges: git('status', '--porcelain', '--untracked-files=all', ...WITHOUT_RECORD) !== '',
    codeHash: hash.digest('hex').slice(0, 16),
  }
}

/** Undefined for a deleted file and for a nested repository. */
function contentOf(path) {
  const stats = lstatSync(path, { throwIfNoEntry: false })
  if (stats?.isSymbolicLink()) return readlinkSync(path, 'buffer')
  return stats?.isFile() ? readFileSync(path) : undefined
}
