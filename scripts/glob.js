import { readdirSync } from 'node:fs'
import { join } from 'node:path'

/** Paths of all files below a folder that match, sorted, with `/`. */
export function globSync(folder, matches) {
  return filesBelow(folder)
    .filter((path) => matches(path))
    .sort()
}

/** Does not enter `node_modules`, which is large, and in which a running test may be replacing a generated client. */
function filesBelow(folder) {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name).replaceAll('\\', '/')
    if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : filesBelow(path)
    return entry.isFile() ? [path] : []
  })
}
