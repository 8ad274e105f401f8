import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
// @ts-expect-error Benches are plain JavaScript.
import { writeSection } from '../../bench/harness/page.js'
import { effort } from '../effort.ts'

function bench(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, ['bench/main.js', ...args], { encoding: 'utf8' })
}

it('names every bench in its help and on its page, and answers with the help when it is misused', () => {
  const { status, stdout } = bench('--help')
  expect(status).toBe(0)
  const page = readFileSync('bench/README.md', 'utf8')
  for (const file of readdirSync('bench').filter((name) => name.endsWith('.js') && name !== 'main.js')) {
    expect(stdout).toContain(file.slice(0, -3))
    expect(page).toContain(`| \`${file.slice(0, -3)}\` |`)
  }
  for (const args of [
    [],
    ['nothing'],
    ['rpc', '--nothing'],
    ['storage', '--only', 'raw'],
    ['rpc', '--quick', '--write', 'x'],
  ])
    expect(bench(...args), args.join(' ')).toMatchObject({ status: 2, stdout: '' })
  expect(bench('rpc', '--only', 'nothing').stderr).toContain('no stack nothing; there are raw, fenbu')
})

// For seconds it takes all the processors there are.
if (effort >= 1)
  it('measures calls against raw frames of the same size, and prints nothing but the figures as JSON', () => {
    const { status, stdout, stderr } = bench('rpc', '--quick', '--json', '--only', 'raw')
    expect(stderr).toContain('round 1')
    expect(status, stderr).toBe(0)
    const figures = JSON.parse(stdout)
    expect(figures).toMatchObject({
      bench: 'rpc',
      quick: true,
      ratios: { raw: expect.any(Number), latency: expect.any(Number) },
    })
    const { raw, fenbu } = figures.cases.text64
    expect(raw).toMatchObject({ requestBytes: fenbu.requestBytes, replyBytes: fenbu.replyBytes })
    expect(fenbu.requestBytes).toBeGreaterThan(1024)
  })

it('replaces its own section of a page and leaves the others', () => {
  const path = join(mkdtempSync(join(tmpdir(), 'fenbu-bench-')), 'page.md')
  const run = (date: string): unknown => ({
    date,
    machine: { description: 'a machine', loadBefore: [0.5, 0, 0] },
  })
  writeSection(path, 'b', 'Second', run('2026-01-01'), 'one')
  writeSection(path, 'a', 'First', run('2026-01-02'), 'two')
  writeSection(path, 'b', 'Second', run('2026-01-03'), 'three\n\n### part\n\nfour')
  const page = readFileSync(path, 'utf8')
  expect(page).toMatch(
    /^# Benchmarks\n[^#]*## First\n[^#]*two\n\n## Second\n[^#]*three\n\n### part\n\nfour\n$/,
  )
  expect(page).not.toContain('one\n')
  expect(page).toContain('`npm run bench -- b`: 2026-01-03, a machine, load average 0.5.')

  writeFileSync(path, '# Benchmarks\n\nMeasured on a machine.\n\n')
  writeSection(path, 'a', 'First', run('2026-01-04'), 'five')
  expect(readFileSync(path, 'utf8')).toContain('`npm run bench -- a`: 2026-01-04, load average 0.5.')
})
