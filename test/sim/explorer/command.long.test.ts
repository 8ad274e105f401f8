import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

function explore(...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, ['scripts/explore.js', ...args], {
    encoding: 'utf8',
  })
  return { status, lines: stdout.trimEnd().split('\n'), stderr }
}

test('npm run explore ends with one line of JSON', () => {
  const { status, lines } = explore('--protocol', 'register', '--bounds', 'operations=1,waits=1')
  const { states, depth, seconds, ...rest } = JSON.parse(lines.at(-1)!)
  expect(lines[0]).toBe(
    `register with operations=1,waits=1,crashes=1,copies=1,breaks=0: ${states} states, complete`,
  )
  expect([states, depth, seconds].every((count) => count > 0)).toBe(true)
  expect(rest).toEqual({
    protocol: 'register',
    violations: [],
    transitions: expect.any(Number),
    complete: true,
    unseen: [],
  })
  expect(status).toBe(0)
})

test('it prints a path to a coverage goal', () => {
  const { lines } = explore('--protocol', 'register', '--find', 'primary restarted')
  expect(lines.slice(1, 3)).toEqual([
    '"primary restarted" is reached after:',
    '1. node 0 crashes and restarts',
  ])
})

test('it says what it does not understand, and what there is', () => {
  const { status, stderr } = explore('--protocol', 'register', '--bounds', 'crash=1')
  expect([status, stderr.split('\n')[0]]).toEqual([
    2,
    '--bounds has no crash, only operations, waits, crashes, copies, breaks',
  ])
})
