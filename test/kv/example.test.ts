import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePorts } from '../free-port.ts'

test('the example with three servers in one process does what its README says', async () => {
  const [firstPort] = await freePorts(3)
  const program = 'examples/replicated-kv/dist/main.js'
  const { stdout } = await promisify(execFile)(process.execPath, [program, `${firstPort}`])
  expect(stdout.trimEnd().split('\n')).toEqual([
    'colour is red, version 1',
    '{ done: true, version: 2 }',
    '{ done: false, version: 2 }',
    `without 127.0.0.1:${firstPort}, colour is blue`,
  ])
})
