import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/** The output of one program. */
export interface Outcome {
  readonly stdout: string
  /** Warnings, and the error if the program failed. */
  readonly stderr: string
}

/** Separates the output of two programs. No documented output contains it. */
const MARK = '\u0000'

/** The limit for all programs together. They take over half a minute on a slow machine, and several times that beside other tests. */
export const PROGRAMS_TIMEOUT_MS = 480_000

/** Marks the start of the next program on stdout and stderr. */
const RUNNER = `
for (const program of process.argv.slice(1)) {
  try {
    await import(program)
  } catch (error) {
    console.error(error)
  }
  await new Promise(setImmediate)
  process.stdout.write('\\0')
  process.stderr.write('\\0')
}`

/**
 * Runs programs sequentially in one process, so that their imports are loaded once. Throws if a program leaves a handle
 * open that keeps the process alive.
 */
export function runPrograms(files: readonly string[], cwd: string): readonly Outcome[] {
  const programs = files.map((file) => pathToFileURL(resolve(cwd, file)).href)
  const args = ['--input-type=module', '--eval', RUNNER, '--', ...programs]
  const { stdout, stderr, status, signal } = spawnSync(process.execPath, args, {
    cwd,
    encoding: 'utf8',
    timeout: PROGRAMS_TIMEOUT_MS,
  })
  if (status !== 0) throw new Error(`the programs ended with ${signal ?? status}:\n${stdout}\n${stderr}`)
  const [outputs, errors] = [stdout.split(MARK), stderr.split(MARK)]
  return files.map((_, at) => ({ stdout: outputs[at]!, stderr: errors[at]! }))
}
