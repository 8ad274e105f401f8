import { Command } from 'commander'
import { demoModule } from '../../../platform/installation/index.ts'
import { EXIT, type ExitCode, ExitWith } from '../exit.ts'

interface Demo {
  runCommand(args: readonly string[], launcher: 'npx fenbu demo'): Promise<ExitCode>
}

/** The shop parses its own flags, `--help` included. */
export function demoCommand(): Command {
  return new Command('demo')
    .description('Run the example shop: services, a queue and transactions in separate processes.')
    .argument('[flags...]', 'see fenbu demo --help')
    .helpOption(false)
    .allowUnknownOption()
    .action(async (flags: readonly string[]) => {
      const { runCommand } = (await import(demoModule().href)) as Demo
      const code = await runCommand(flags, 'npx fenbu demo')
      if (code !== EXIT.OK) throw new ExitWith(code)
    })
}
