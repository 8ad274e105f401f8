import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

/** Runs in a child process with a fake clock. V8 does not expose its flags, only a hash of them all. */
const PROGRAM = `
import { cachedDataVersionTag } from 'node:v8'
import { tuneHeapGrowth } from '${new URL('../../../dist/tools/cli/server/heap-growth.js', import.meta.url)}'
let lastTimer = () => {}
const timers = { after: (_ms, action) => ((lastTimer = action), { cancel() {} }) }
const poll = () => new Promise(setImmediate).then(() => lastTimer())
const own = cachedDataVersionTag()
const hasRoom = () => cachedDataVersionTag() !== own
tuneHeapGrowth({ clock: { monotonicMs: () => 0 }, timers })
const small = hasRoom()
let ballast = Array.from({ length: 128 }, () => new Array(2 ** 17).fill(0.5))
await poll()
const large = hasRoom()
ballast = undefined
gc()
await poll()
console.log(JSON.stringify({ small, large, smallAgain: hasRoom() }))`

test.each([
  ['while the heap is small; a large one is left to V8', [], true],
  ['only if the flag is not set already', ['--heap-growing-percent=50'], false],
])('the heap growth factor is raised %s', async (_, flags, isGiven) => {
  const args = [...flags, '--expose-gc', '--input-type=module', '--eval', PROGRAM]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  // Where V8 complains of a flag that it does not know.
  expect(stderr).toBe('')
  expect(JSON.parse(stdout)).toEqual({ small: isGiven, large: false, smallAgain: isGiven })
})
