// node test/release/runtime-surface.js PACKAGE: prints the surface that a built package shows at run time, one item per line.
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { commandOf, entryPoints, importFrom } from './released-build.js'
import { servedSurface } from './served-surface.js'

const directory = process.argv[2]
const require = createRequire(join(directory, 'package.json'))
// OpenTelemetry is registered before anything else loads fenbu.
const lines = [
  ...(await servedSurface(directory)),
  ...(await exported()),
  ...errorCodes(),
  ...(await commands()),
]
console.log([...new Set(lines)].sort().join('\n'))

async function exported() {
  const lines = []
  for (const specifier of entryPoints(directory).keys())
    for (const name of Object.keys(await importFrom(directory, specifier)))
      lines.push(`export ${specifier} ${name}`)
  return lines
}

/** The keys of the error tables, in whichever source file they are. Up to cb9c403, `src` also holds the simulator. */
function errorCodes() {
  return readdirSync(directory)
    .filter((name) => name === 'src' || name === 'sim')
    .flatMap((name) =>
      readdirSync(join(directory, name), { recursive: true }).map((path) => join(directory, name, path)),
    )
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => [...readFileSync(path, 'utf8').matchAll(/\b([A-Z][A-Z0-9_]+): \{\s*outcome:/g)])
    .map(([, code]) => `error ${code}`)
}

/** Reads the tree that the command gives to commander, because `--help` leaves out hidden aliases. */
async function commands() {
  let program
  require('commander').Command.prototype.parseAsync = async function () {
    program = this
  }
  process.argv.length = 2
  await import(pathToFileURL(commandOf(directory)).href)
  return [...commandLines(program, 'command')]
}

function* commandLines(command, parent) {
  for (const name of [command.name(), ...command.aliases()]) {
    const path = `${parent} ${name}`
    yield path
    for (const at of command.registeredArguments.keys()) yield `${path} <${at}>`
    for (const { short, long, envVar, argChoices = [] } of command.options) {
      for (const flag of [short, long, envVar && `$${envVar}`]) if (flag) yield `${path} ${flag}`
      for (const choice of argChoices) yield `${path} ${long}=${choice}`
    }
    for (const subcommand of command.commands) yield* commandLines(subcommand, path)
  }
}
