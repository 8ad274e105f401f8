import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished } from 'vitest'

export const DIST = pathToFileURL(join(process.cwd(), 'dist/')).href

/** Of one thread or process, the modules of ours that it ran, by their path below `dist`. */
export type Modules = readonly string[]

/**
 * Runs Node until it prints something or exits, and returns the modules that each thread has loaded, the longest list first. Node
 * writes them at exit.
 */
export async function modulesOf(args: (folder: string) => readonly string[]): Promise<readonly Modules[]> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-modules-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const reports = join(folder, 'reports')
  const env = { ...process.env, NODE_V8_COVERAGE: reports }
  const child = spawn(process.execPath, args(folder), { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const closed = once(child, 'close')
  let errors = ''
  child.stderr.on('data', (chunk) => {
    errors += chunk
  })
  await Promise.race([once(child.stdout, 'data'), closed])
  child.kill('SIGTERM')
  expect(await closed, errors).toEqual([0, null])
  const names = await readdir(reports)
  const loaded = await Promise.all(names.map((name) => readFile(join(reports, name), 'utf8').then(oursIn)))
  return loaded.toSorted((a, b) => b.length - a.length)
}

function oursIn(report: string): Modules {
  const { result } = JSON.parse(report) as { readonly result: readonly { readonly url: string }[] }
  return result.filter(({ url }) => url.startsWith(DIST)).map(({ url }) => url.slice(DIST.length))
}
