import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type SystemCall, systemCalls } from './storage/strace.ts'

const STRACE = '/usr/bin/strace'
const CLI = join(import.meta.dirname, '../../dist/cli/main.js')
/** Every folder that a server keeps data in, from the data folder on. */
const FOLDERS = ['.', 'log', 'coordination', 'coordination/snapshots']

describe('the folders of a server, as the kernel saw it (needs strace)', () => {
  it.each<[string, readonly string[]]>([
    ['that it made', []],
    ['that a process made which was killed before it synced them', FOLDERS],
  ])(
    '%s have durable names before it is ready',
    async (_title, present) => {
      expect(existsSync(STRACE), 'apt-get install strace').toBe(true)
      const root = await mkdtemp(join(tmpdir(), 'fenbu-folders-'))
      onTestFinished(() => rm(root, { recursive: true, force: true }))
      const data = join(root, 'a', 'b')
      for (const folder of present) await mkdir(join(data, folder), { recursive: true })
      if (present.length > 0) await writeFile(join(data, 'identity.json.new'), '')
      const calls = systemCalls(await traceOfStart(root, data))
      const made = present.length === 0 ? [dirname(data)] : []
      for (const folder of [...made, ...FOLDERS.map((name) => join(data, name))])
        expect(isNamed(folder, calls), `${dirname(folder)} is synced for the name of ${folder}`).toBe(true)
    },
    120_000,
  )
})

/** Starts a server under strace and ends it once it is ready; what the kernel saw until then. */
async function traceOfStart(root: string, data: string): Promise<string> {
  const file = join(root, 'trace')
  // -D: the process that is started is the server, and not strace.
  const trace = ['-D', '-f', '-e', 'trace=mkdir,openat,fsync,write', '-s', '300', '-o', file]
  const server = spawn(STRACE, [...trace, process.execPath, CLI, 'server', '--port', '0', '--data', data], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = new Promise((resolve) => server.once('exit', resolve))
  await new Promise<void>((resolve, reject) => {
    server.once('exit', () => reject(new Error('the server ended; run npx tsc -b first')))
    server.stdout.once('data', () => resolve())
  })
  server.kill('SIGTERM')
  await ended
  const text = await readFile(file, 'utf8')
  return text.slice(0, text.indexOf('fenbu server ready'))
}

/** Its parent was opened and synced after it was made, or at any time if it was there. */
function isNamed(folder: string, calls: readonly SystemCall[]): boolean {
  const path = join(folder)
  const madeAt = calls.find((call) => call.name === 'mkdir' && call.text.includes(`"${path}"`))?.ends ?? -1
  return calls
    .filter(
      (call) => call.name === 'openat' && call.text.includes(`"${dirname(path)}"`) && call.begins > madeAt,
    )
    .some((opened) =>
      calls.some(
        ({ name, file, result, begins }) =>
          name === 'fsync' && file === opened.result && result === '0' && begins > opened.ends,
      ),
    )
}
