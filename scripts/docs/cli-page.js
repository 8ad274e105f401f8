import { VERBS } from '../../dist/tools/cli/verbs.js'
import { GENERATED } from './markdown.js'

/** The command-line reference: the `--help` of every command. */
export async function cliPage() {
  const commands = await Promise.all(VERBS.map(({ load }) => load()))
  const sections = commands.flatMap((command) => sectionsOf(command, 'fenbu'))
  return `${GENERATED}
# Command line

Run a command with \`npx fenbu\`. Results go to standard output and everything else to standard error. The exit code is 0 for
success, 1 for a failure and 2 for an invalid command line.

${sections.join('\n')}`
}

function sectionsOf(command, parent) {
  const path = `${parent} ${command.name()}`
  let help = ''
  command.configureOutput({
    writeOut: (text) => (help += text),
    getOutHelpWidth: () => 110,
    getOutHasColors: () => false,
  })
  command.outputHelp()
  const heading = '#'.repeat(path.split(' ').length)
  return [
    `${heading} ${path}\n\n\`\`\`text\n${help.replace('Usage: ', 'Usage: fenbu ').trimEnd()}\n\`\`\`\n`,
    ...command.commands.flatMap((subcommand) => sectionsOf(subcommand, path)),
  ]
}
