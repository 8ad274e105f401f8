// What the types of fenbu cost the compiler: a service of 300 methods with and without it, in rounds that alternate.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { table } from './harness/page.js'
import { rounded, speedRatio } from './harness/statistics.js'
import { METHODS, PROGRAMS } from './types/programs.js'

export const title = 'Types'

const ROUNDS = 9
const NAMES = Object.keys(PROGRAMS)

const OPTIONS = {
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable'],
  module: 'nodenext',
  strict: true,
  exactOptionalPropertyTypes: true,
  skipLibCheck: true,
  noEmit: true,
  types: ['node'],
}

export async function run({ log, quick }) {
  // Inside the repository, so that `fenbu` resolves to the package as its users import it.
  mkdirSync('.fenbu', { recursive: true })
  const folder = mkdtempSync('.fenbu/types-')
  try {
    NAMES.forEach((name, at) => {
      writeProgram(join(folder, String(at)), PROGRAMS[name])
    })
    const seconds = Object.fromEntries(NAMES.map((name) => [name, []]))
    const counts = {}
    for (let round = 0; round < (quick ? 1 : ROUNDS); round++)
      NAMES.forEach((name, at) => {
        const told = compile(join(folder, String(at)))
        seconds[name].push(told.seconds)
        counts[name] = { types: told.types, instantiations: told.instantiations }
        log(`${name}: ${told.seconds} s, ${told.types} types, ${told.instantiations} instantiations`)
      })
    return { bench: 'types', ratios: ratiosOf(seconds), counts, methods: METHODS }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

export function report({ ratios, counts }) {
  const rows = NAMES.map((name) => [name, counts[name].types, counts[name].instantiations])
  return `One thread of \`tsc\` compiles a service of ${METHODS} methods, its implementation and ${METHODS} calls. Each time is the fastest of ${ROUNDS} rounds.
With \`provide()\` and \`service()\`, the program compiles **${speedRatio(ratios.interface)}** times as fast as with direct calls of the implementation.
With \`defineService()\`, it compiles **${speedRatio(ratios.schemas)}** times as fast as the same schemas with an interface that is written by hand.
The counts below are the compiler's own and the same in every run.

${table(['program', 'types', 'instantiations'], rows)}`
}

/** Ratios of the fastest rounds, because other load on the machine can only add time. */
function ratiosOf(seconds) {
  const least = (at) => Math.min(...seconds[NAMES[at]])
  return { interface: rounded(least(1) / least(0)), schemas: rounded(least(3) / least(2)) }
}

function writeProgram(folder, program) {
  mkdirSync(folder)
  writeFileSync(join(folder, 'main.mts'), program)
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ compilerOptions: OPTIONS, files: ['main.mts'] }),
  )
}

function compile(folder) {
  const args = ['-p', folder, '--extendedDiagnostics', '--singleThreaded']
  const { stdout, status } = spawnSync('node_modules/.bin/tsc', args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`the program does not compile: ${stdout.slice(0, 2000)}`)
  const figure = (name) => Number(new RegExp(`^${name}:\\s+([\\d.]+)`, 'm').exec(stdout)[1])
  return {
    seconds: figure('Total time'),
    types: figure('Types'),
    instantiations: figure('Instantiations'),
  }
}
