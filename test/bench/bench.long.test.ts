import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { compareRuns } from '../../bench/harness/against.js'
// @ts-expect-error Benches are plain JavaScript.
import { ratioCell, writeSection } from '../../bench/harness/page.js'
import { compareRates } from '../../bench/harness/statistics.js'
import { bench } from './command.ts'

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
    ['rpc', '--against', 'HEAD', '--write', 'x'],
  ])
    expect(bench(...args), args.join(' ')).toMatchObject({ status: 2, stdout: '' })
  expect(bench('rpc', '--only', 'nothing').stderr).toContain('no stack nothing; there are raw, fenbu')
})

it('compares the figures of two versions round by round, and leaves out settings and figures of one side', () => {
  const run = (perSecond, failed, more) => ({
    inFlight: 64,
    machine: { load: [perSecond] },
    rows: [{ perSecond, failed }],
    ...more,
  })
  const theirs = [run(100, 0, { old: 1 }), run(200, 0, { old: 2 }), run(50, 0, { old: 3 })]
  const ours = [run(150, 0, { added: 1 }), run(220, 2, { added: 2 }), run(100, 1, { added: 3 })]
  expect(compareRuns(theirs, ours)).toEqual([
    { figure: 'rows.0.perSecond', commit: 100, workingTree: 150, ratio: 1.5, lowest: 1.1, highest: 2 },
    { figure: 'rows.0.failed', commit: 0, workingTree: 1 },
  ])
})

it('shows the ratio of the medians with the range of the ratios within a round', () => {
  expect(ratioCell(compareRates([100, 200, 600], [200, 50, 400]))).toBe('1 (0.5–4)')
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
