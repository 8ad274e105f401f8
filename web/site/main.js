// `npm run site`. Plain JavaScript, because it installs and compiles the rest of this package.
import { execFileSync, spawnSync } from 'node:child_process'
import { Command, InvalidArgumentError } from 'commander'

const { base, preview, port } = new Command('npm run site --')
  .description('Build the manual and the lab as static files in .fenbu/site.')
  .option('--base <path>', 'path below which the site is hosted, such as /fenbu/', parseBase, '/')
  .option('--preview', 'after the build, serve the site on 127.0.0.1 until Ctrl-C')
  .option('--port <port>', 'port of --preview; 0 picks a free port', parsePort, 4300)
  .parse()
  .opts()

// VitePress links Vue into the package of the working directory, which must not be the root package.
process.chdir(import.meta.dirname)

try {
  const isInstalled = spawnSync('npm', ['ls', '--prefix', '.']).status === 0
  if (!isInstalled) execFileSync('npm', ['ci', '--ignore-scripts', '--prefix', '.'], { stdio: 'inherit' })
  execFileSync('../../node_modules/.bin/tsc', { stdio: 'inherit' })

  const { buildSite, serveSite } = await import(new URL('dist/site.js', import.meta.url).href)
  console.log(`The site is in ${await buildSite(base)}`)
  if (preview) console.log(`Preview: ${await serveSite(base, port)}`)
} catch (error) {
  console.error(error.message)
  process.exit(1)
}

/** @param {string} text */
function parseBase(text) {
  const path = text.endsWith('/') ? text : `${text}/`
  if (!/^\/([\w~-][\w.~-]*\/)*$/.test(path))
    throw new InvalidArgumentError('Give a path that begins with a slash, such as /fenbu/.')
  return path
}

/** @param {string} text */
function parsePort(text) {
  if (!/^\d+$/.test(text) || Number(text) > 65535)
    throw new InvalidArgumentError('Give a number from 0 to 65535.')
  return Number(text)
}
