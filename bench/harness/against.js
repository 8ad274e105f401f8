// --against: runs a benchmark on a commit and on the working tree in alternating rounds, and compares their figures.
import { execFileSync, spawnSync } from 'node:child_process'
import { buildRelease, CURRENT, RELEASES } from '../../test/release/released-build.js'
import { table } from './page.js'
import { median, rounded } from './statistics.js'

/**
 * `args` are those of one run. The commit runs its own copy of the benchmark, because that imports files which may have moved
 * since. Returns the median of each figure on both sides, and the median and the range of their ratio within a round.
 */
export async function compareWithCommit(name, { commit, rounds, args, log }) {
  const sides = [
    { label: commit, directory: await build(commit, log), runs: [] },
    { label: 'the working tree', directory: CURRENT, runs: [] },
  ]

  for (let round = 1; round <= rounds; round++) {
    // Each side goes first in turn, so that a machine that warms up or slows down favours neither.
    for (const side of round % 2 === 1 ? sides : sides.toReversed()) {
      log(`round ${round} of ${rounds}: ${side.label}`)
      side.runs.push(runOnce(side, [name, ...args]))
    }
  }
  return { bench: name, against: commit, rounds, figures: compareRuns(sides[0].runs, sides[1].runs) }
}

/** Compares the numbers that all runs have at the same place in their JSON. Settings, which never differ, are left out. */
export function compareRuns(theirs, ours) {
  const before = theirs.map((run) => new Map(numbersOf(run)))
  const after = ours.map((run) => new Map(numbersOf(run)))

  return [...after[0].keys()].flatMap((figure) => {
    const old = before.map((run) => run.get(figure))
    const now = after.map((run) => run.get(figure))
    const values = new Set([...old, ...now])
    if (values.size === 1 || values.has(undefined) || figure.startsWith('machine.')) return []

    const medians = { figure, commit: median(old), workingTree: median(now) }
    if (old.includes(0)) return [medians]
    const ratios = now.map((value, round) => rounded(value / old[round]))
    return [{ ...medians, ratio: median(ratios), lowest: Math.min(...ratios), highest: Math.max(...ratios) }]
  })
}

export function reportComparison({ against, rounds, figures }) {
  const rows = figures.map(({ figure, commit, workingTree, ratio, lowest, highest }) => [
    figure,
    commit,
    workingTree,
    ratio ?? '',
    ratio === undefined ? '' : `${lowest} to ${highest}`,
  ])
  return `${table(['figure', against, 'working tree', `working tree ÷ ${against}`, 'range of that ratio'], rows)}

The figures are medians over the rounds, of which there were ${rounds}. A ratio above 1 is a gain for a rate, and a loss for a time or a size. The figures of peers show
the noise of the machine, because their code is the same on both sides.`
}

/** Compiles a commit, once for each machine, and returns the directory of that package. */
export function buildCommit(commit, log) {
  const hash = hashOf(commit)
  log(`building ${hash}, unless it has been built before`)
  return buildRelease(hash)
}

/** `buildCommit` only compiles. A benchmark that starts the published server also needs the rest of the commit's build. */
async function build(commit, log) {
  const directory = await buildCommit(commit, log)
  execFileSync('npm', ['run', '--silent', 'build'], { cwd: directory, stdio: ['ignore', 2, 2] })
  return directory
}

/** A release is named as the tests name it, so that their build is used. */
function hashOf(commit) {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${commit}^{commit}`]
  try {
    const hash = execFileSync('git', args, { cwd: CURRENT, encoding: 'utf8' }).trim()
    return RELEASES.find((release) => hash.startsWith(release)) ?? hash
  } catch (cause) {
    throw new Error(`${commit} is not a commit of this repository`, { cause })
  }
}

function runOnce({ label, directory }, args) {
  const { status, stdout } = spawnSync(process.execPath, ['bench/main.js', ...args, '--json'], {
    cwd: directory,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  if (status !== 0) throw new Error(`${args[0]} failed on ${label}`)
  return JSON.parse(stdout.trimEnd().split('\n').at(-1))
}

/** Each number in a JSON value, with its path. */
function numbersOf(value, path = []) {
  if (typeof value === 'number') return [[path.join('.'), value]]
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, inner]) => numbersOf(inner, [...path, key]))
}
