// The packages that fenbu is measured against are installed by the benches that need them, so that `npm ci` in the
// root stays small.
import { spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const FOLDER = fileURLToPath(new URL('..', import.meta.url))

/** Versions of the packages, by name; installs what is missing first. */
export async function peers(names, log) {
  const wanted = read(`${FOLDER}package.json`).dependencies
  if (names.some((name) => installed(name) !== wanted[name])) await install(log)
  return Object.fromEntries(names.map((name) => [name, installed(name)]))
}

/** Installs without native add-ons and without install scripts. */
async function install(log) {
  log('installing what fenbu is measured against: npm ci --ignore-scripts --omit=optional, in bench/')
  const npm = spawn('npm', ['ci', '--ignore-scripts', '--omit=optional', '--no-audit', '--no-fund'], {
    cwd: FOLDER,
    stdio: ['ignore', 2, 2],
  })
  const code = await new Promise((resolve, reject) => npm.once('error', reject).once('exit', resolve))
  if (code !== 0)
    throw new Error(
      `npm ci in bench/ ended with code ${code}: is the registry in reach? ` +
        'Benches that need no other packages: storage, and rpc --only raw,fenbu,tls',
    )
}

function installed(name) {
  const path = `${FOLDER}node_modules/${name}/package.json`
  return existsSync(path) ? read(path).version : undefined
}

function read(path) {
  return JSON.parse(readFileSync(path, 'utf8'))
}
