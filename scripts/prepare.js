// The `prepare` script. When npm installs this package from a git URL, it runs no other script before packing the clone, so
// `prepack` is run from here. npm also runs `prepare` for `npm ci` and `npm pack` in a clone: then there is nothing to do.
import { execSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'

const project = process.env.npm_config_local_prefix ?? process.env.INIT_CWD
const isHere = (path) => existsSync(path) && realpathSync(path) === realpathSync('.')

if (project === undefined || !isHere(project)) {
  // `npm i ../fenbu` links the clone. No `postpack` follows, and bundles that stayed there would hide later changes.
  const script = project && isHere(join(project, 'node_modules/fenbu')) ? 'build' : 'prepack'
  // The outer command's `--prefix` or `--global` reaches this one through the environment.
  execSync(`npm run ${script} --prefix . --no-global`, { stdio: 'inherit' })
}
