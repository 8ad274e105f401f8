import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  acknowledgements,
  earlyAcknowledgements,
  type SystemCall,
  segmentRenames,
  systemCalls,
  unsyncedSegments,
} from './strace.ts'

const ACKS = 2000

let folder: string
let calls: SystemCall[]

/** The real program, real threads, a real disk, seen from outside: Debian's strace. */
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'fenbu-strace-'))
  const trace = join(folder, 'trace')
  const traced = ['-f', '-s', '6000', '-e', 'trace=pwrite64,write,fdatasync,fsync,rename,openat', '-o', trace]
  const program = [
    process.execPath,
    'test/server/storage/fixtures/appending.mjs',
    join(folder, 'log'),
    '4',
    String(ACKS),
  ]
  const child = spawn('strace', [...traced, ...program], { stdio: ['ignore', 'ignore', 'inherit'] })
  expect(await once(child, 'close')).toEqual([0, null])
  calls = systemCalls(readFileSync(trace, 'latin1'))
})
afterAll(() => rmSync(folder, { recursive: true }))

test('no acknowledgement leaves before the fdatasync that covers its record returned', () => {
  expect(acknowledgements(calls)).toHaveLength(ACKS)
  expect(earlyAcknowledgements(calls)).toEqual([])
})

test('a new segment is synced before it gets its name, and its folder after', () => {
  expect(segmentRenames(calls).length).toBeGreaterThan(1)
  expect(unsyncedSegments(calls)).toEqual([])
})
