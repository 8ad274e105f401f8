import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join, relative } from 'node:path'
import { expect } from 'vitest'

/** Variables with which `npm run` and the tests pass on their project and settings. */
const INHERITED = /^(npm_|FENBU_|VITEST)|^(INIT_CWD|NODE_ENV|NODE_PATH)$/

/** The environment of a user's shell, without the repository's commands on its PATH. */
export const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !INHERITED.test(name))),
  PATH: process.env['PATH']!.split(delimiter)
    .filter((directory) => !directory.includes('node_modules'))
    .join(delimiter),
}

export function attempt(command: string, args: readonly string[], cwd?: string): SpawnSyncReturns<string> {
  return spawnSync(command, args, { cwd, env, encoding: 'utf8' })
}

/** Runs a command that must succeed, and returns its standard output. */
export function run(command: string, args: readonly string[], cwd?: string): string {
  const { status, stdout, stderr } = attempt(command, args, cwd)
  expect(status, `${command} ${args.join(' ')}: ${stdout}${stderr}`).toBe(0)
  return stdout
}

/** The tarball that `.ci/run` has packed with the README's command. Undefined outside the gate. */
export const gateTarball: string | undefined = process.env['FENBU_TARBALL']

/**
 * Returns the path of the gate's tarball, or else packs one in `folder`. The steps of `prepack` then run on a copy, because
 * other tests are using dist.
 */
export function packCopy(folder: string): string {
  if (gateTarball) return gateTarball
  const copy = join(folder, 'fenbu')
  const { files } = JSON.parse(readFileSync('package.json', 'utf8'))
  const shipped = files.map((path) => path.split('/*')[0])
  for (const path of ['package.json', 'README.md', 'LICENSE', 'build', ...shipped])
    cpSync(path, join(copy, path), { recursive: true })
  run('node', ['scripts/bundle.js', copy])
  run('node', ['scripts/ignore-unused.js', copy])
  return join(copy, run('npm', ['pack', '--ignore-scripts', '--silent'], copy).trim())
}

/** Creates a repository whose only commit is the working tree, so that a change is tested before it is committed. */
export function cloneWorkingTree(clone: string): void {
  const files = run('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']).split('\0')
  for (const file of files.filter(existsSync)) cpSync(file, join(clone, file))
  commitFolder(clone)
}

/** Turns a folder into a repository whose only commit has all of its files. */
export function commitFolder(folder: string): void {
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']
  const git = (...args: string[]) =>
    run('git', [...settings.flatMap((each) => ['-c', each]), ...args], folder)
  git('init', '--quiet')
  git('add', '--all', '--force')
  git('commit', '--quiet', '--message', 'Working tree')
}

/** Installs a tarball into a new project below `parent`, and returns the project's directory. */
export function installInEmptyProject(parent: string, source: string): string {
  const project = mkdtempSync(join(parent, 'project-'))
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }')
  run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', source], project)
  return project
}

/** The files of the installed package, sorted. */
export function installedFiles(project: string): string[] {
  const directory = join(project, 'node_modules/fenbu')
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)))
    .sort()
}

/** The last line of the demo's output is its result. */
export function expectDemoSucceeded(stdout: string): void {
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!)).toMatchObject({ accepted: 30 })
}

/** A program that uses every part of an embedded server, as the body of an async function that has `connect`. */
export const EMBEDDED_PROGRAM = `
  const app = await connect('embedded:')
  await app.provide('order', { buy: (item) => ({ item, bytes: new Uint8Array([7]), at: new Date(5) }) })
  const { item, bytes, at } = await app.service('order', { timeoutMs: 60000 }).buy('HHKB键盘')
  const lease = await app.lock('sku')
  const queue = app.queue('mails')
  await queue.send({ item })
  const mail = await new Promise((resolve) => queue.consume(resolve))
  const result = [mail.item, bytes[0], at.getTime(), lease.isHeld()].join()
  await lease.close()
  await app.close()`

export const EMBEDDED_RESULT = 'HHKB键盘,7,5,true'
