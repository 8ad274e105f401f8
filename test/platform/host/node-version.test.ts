import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkNodeVersion } from '../../../src/platform/host/node-version.ts'

test('a Node older than package.json requires gets a clear error before it fails on a missing API', () => {
  const { engines } = JSON.parse(readFileSync('package.json', 'utf8')) as { engines: { node: string } }
  expect(engines.node).toBe('>=20.19')
  for (const version of ['20.19.0', '22.0.0', '26.1.0-nightly']) checkNodeVersion(version)
  for (const version of ['18.20.8', '20.18.3'])
    expect(() => checkNodeVersion(version)).toThrow(`needs Node 20.19 or newer, and this is Node ${version}`)
})
