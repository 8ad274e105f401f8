// The `prepare` script. When npm installs this package from a git URL, it runs no other script before packing the clone, so
// `prepack` is run from here. npm also runs `prepare` for `npm ci` and `npm pack` in a clone: then there is nothing to do.
import { execSync } from 'node:child_process'
import { realpathSync } from 'node:fs'

const project = process.env.npm_config_local_prefix ?? process.env.INIT_CWD
const isOwnProject = project !== undefined && realpathSync(project) === realpathSync('.')
// The outer command's `--prefix` or `--global` reaches this one through the environment.
if (!isOwnProject) execSync('npm run prepack --prefix . --no-global', { stdio: 'inherit' })
