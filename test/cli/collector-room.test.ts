import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

/** In a process of its own, whose clock it drives. V8 tells no flag, but a number that is made of them all. */
const PROGRAM = `
import { cachedDataVersionTag } from 'node:v8'
import { giveCollectorRoom } from '${new URL('../../dist/cli/collector-room.js', import.meta.url)}'
let look = () => {}
globalThis.setInterval = (action) => ({ unref: () => (look = action) })
const own = cachedDataVersionTag()
const hasRoom = () => cachedDataVersionTag() !== own
giveCollectorRoom()
const small = hasRoom()
let ballast = Array.from({ length: 128 }, () => new Array(2 ** 17).fill(0.5))
look()
const large = hasRoom()
ballast = undefined
gc()
look()
console.log(JSON.stringify({ small, large, smallAgain: hasRoom() }))`

test.each([
  ['while the heap is small; a large one is left to V8', [], true],
  ['only where nobody has said how much', ['--heap-growing-percent=50'], false],
])('the collector gets room %s', async (_, flags, isGiven) => {
  const args = [...flags, '--expose-gc', '--input-type=module', '--eval', PROGRAM]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
  // Where V8 complains of a flag that it does not know.
  expect(stderr).toBe('')
  expect(JSON.parse(stdout)).toEqual({ small: isGiven, large: false, smallAgain: isGiven })
})
