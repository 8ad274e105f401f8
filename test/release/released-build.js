import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

/** The commit of each release, oldest first. Each has a directory in `fixtures`. */
export const RELEASES = [
  '0733f47',
  'cb9c403',
  'ee3025e4',
  'd5e4cd65',
  '89c729c9',
  '1cdbe3aa',
  'bc1d774e',
  'f7a939bc',
]

/** The only release that must run beside the current code. */
export const LATEST_RELEASE = RELEASES.at(-1)

/** The given release and all later ones. */
export function releasesSince(commit) {
  assert(RELEASES.includes(commit), `${commit} is not a release`)
  return RELEASES.slice(RELEASES.indexOf(commit))
}

/** The directory of the package under test. */
export const CURRENT = fileURLToPath(new URL('../..', import.meta.url))

const CACHE = join(homedir(), '.cache', 'fenbu-release')
const run = promisify(execFile)

/**
 * Builds a commit from git history with its own lockfile, once per machine, and returns the directory of that package. A
 * program whose working directory it is can `import 'fenbu'` and the drivers. Concurrent callers each build; the first wins.
 */
export async function buildRelease(commit) {
  const directory = join(CACHE, commit)
  if (existsSync(directory)) return directory
  mkdirSync(CACHE, { recursive: true })
  const cwd = mkdtempSync(`${directory}-building-`)
  try {
    await run('git', ['archive', '--output', join(cwd, 'source.tar'), commit], { cwd: CURRENT })
    await run('tar', ['-xf', 'source.tar'], { cwd })
    rmSync(join(cwd, 'source.tar'))
    await run('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--prefix', cwd], { cwd })
    await run(join(cwd, 'node_modules/.bin/tsc'), ['-b'], { cwd })
    renameSync(cwd, directory)
  } catch (error) {
    rmSync(cwd, { recursive: true, force: true })
    if (!existsSync(directory)) throw error
  }
  return directory
}

/** The entry points of a built package, by import specifier: the paths of their code and declarations. */
export function entryPoints(directory) {
  return new Map(
    Object.entries(manifestOf(directory).exports)
      .filter(([, target]) => target.types !== undefined)
      .map(([subpath, target]) => [
        subpath.replace('.', 'fenbu'),
        { code: join(directory, target.default), types: join(directory, target.types) },
      ]),
  )
}

/** Imports an entry point, such as `fenbu/lock`, of a built package. */
export function importFrom(directory, specifier) {
  return import(pathToFileURL(entryPoints(directory).get(specifier).code).href)
}

/** Imports a module that no entry point exports, by its path below `dist`. */
export function importModule(directory, path) {
  return import(pathToFileURL(join(directory, 'dist', path)).href)
}

/** The path of the `fenbu` command of a built package. */
export function commandOf(directory) {
  return join(directory, manifestOf(directory).bin.fenbu)
}

function manifestOf(directory) {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
}
