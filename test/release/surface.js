import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/** The checked-in reports of a release's surface. */
export function reportsOf(release) {
  return {
    declared: new URL(`surface/${release}/declared.txt`, import.meta.url),
    runtime: new URL(`surface/${release}/runtime.txt`, import.meta.url),
  }
}

/** The lines of `runtime-surface.js` for a built package. */
export async function runtimeSurface(directory) {
  const program = fileURLToPath(new URL('runtime-surface.js', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program, directory])
  return stdout.trimEnd().split('\n')
}
