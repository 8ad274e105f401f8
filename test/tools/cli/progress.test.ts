import { afterEach, expect, it, vi } from 'vitest'
import { Progress } from '../../../src/tools/cli/output/progress.ts'

const { isTTY } = process.stderr
afterEach(() => {
  process.stderr.isTTY = isTTY
  vi.restoreAllMocks()
})

/** Returns the output of ten steps, 50 ms apart. */
function shownOn(terminal: boolean): string {
  let [nowMs, shown] = [0, '']
  process.stderr.isTTY = terminal
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    shown += String(text)
    return true
  })
  const progress = new Progress('nodes')
  for (let step = 0; step < 10; step++) {
    nowMs += 50
    progress.step()
  }
  progress.end()
  expect(progress.count).toBe(10)
  return shown
}

it('progress is one line of a terminal, rewritten now and then, and gone at the end', () => {
  expect(shownOn(true)).toBe('\r4 nodes\r8 nodes\r\u001b[K')
})

it('progress prints nothing if stderr is not a terminal', () => {
  expect(shownOn(false)).toBe('')
})
