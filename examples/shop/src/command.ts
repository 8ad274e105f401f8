import { missingPackages } from './cli/missing-packages.ts'
import { HELP, readShopOptions, type ShopOptions } from './cli/options.ts'
import { runShop } from './cli/run-shop.ts'
import { createTerminal, escapeLines } from './cli/terminal.ts'

/** The command that precedes the flags, in a clone or with the installed package. */
type Launcher = 'npm start --' | 'npx fenbu demo'

/** Runs the shop. Exit code: 0 success, 1 failure, 2 wrong command line, 130 interrupted. */
export async function runCommand(args: readonly string[], launcher: Launcher): Promise<number> {
  const options = readOptions(args, launcher)
  if (options === 'help') {
    process.stdout.write(helpFor(launcher))
    return 0
  }
  if (options === 'wrong') return 2
  try {
    const missing = await missingPackages(options)
    if (missing.length === 0) return await runShop(options, createTerminal())
    for (const { name, purpose } of missing)
      process.stderr.write(`The shop needs the package ${name} ${purpose}.\n`)
    process.stderr.write(`Install with: npm i ${missing.map(({ name }) => name).join(' ')}\n`)
  } catch (error) {
    process.stdout.write(escapeLines(`\n${error instanceof Error ? error.message : error}\n`))
  }
  return 1
}

function readOptions(args: readonly string[], launcher: Launcher): ShopOptions | 'help' | 'wrong' {
  try {
    return readShopOptions(args, new Date())
  } catch (error) {
    process.stderr.write(
      escapeLines(`${error instanceof Error ? error.message : error}\nAll options: ${launcher} --help\n`),
    )
    return 'wrong'
  }
}

/** An installed package has no npm scripts. */
function helpFor(launcher: Launcher): string {
  if (launcher === 'npm start --') return HELP
  return HELP.replace(/^ {2}npm start (--| {2})/gm, `  ${launcher}`).replace(/^ {2}npm run .*\n/gm, '')
}
