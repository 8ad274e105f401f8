import { VERBS } from '../../dist/tools/cli/verbs.js'
import { GENERATED } from './markdown.js'

const WIDTH = 110

/** The command-line reference: the `--help` of every command. What its subcommands have in common is stated once. */
export async function cliPage() {
  const commands = await Promise.all(VERBS.map(({ load }) => load()))
  const sections = commands.flatMap((command) => sectionsOf(command, 'fenbu'))
  return `${GENERATED}
# Command line

Run a command with \`npx fenbu\`. Results go to standard output and everything else to standard error. The exit code is 0 for
success, 1 for a failure and 2 for an invalid command line.

Every command prints its help with \`-h\` or \`--help\`, and one that has subcommands also with \`help [command]\`. On this page, the
options and examples that several subcommands share are listed under their parent command.

${sections.join('\n')}`
}

function sectionsOf(command, parent) {
  const path = `${parent} ${command.name()}`
  const shared = optionsOf(command).filter((option) => isShared(option, command))
  const own = optionsOf(command).filter((option) => !shared.includes(option))
  const examples = examplesOf(command)
  const repeatsExamples = command.parent && examples === examplesOf(command.parent)

  const help = [usageOf(command, own), ...sharedOptionLists(command), repeatsExamples ? '' : examples]
  const paragraphs = [
    `${'#'.repeat(path.split(' ').length)} ${path}`,
    `\`\`\`text\n${help.filter(Boolean).join('\n\n')}\n\`\`\``,
  ]
  if (shared.length > 0) {
    const flags = shared.map(({ long }) => `\`${long}\``).join(', ')
    paragraphs.push(`[Shared options](${anchorOf(parent)}): ${flags}.`)
  }
  if (command.commands.length > 0) {
    const names = command.commands.map((subcommand) => subcommand.name())
    const links = names.map((name) => `[\`${name}\`](${anchorOf(`${path} ${name}`)})`)
    paragraphs.push(`Subcommands: ${links.join(', ')}.`)
  }
  return [
    `${paragraphs.join('\n\n')}\n`,
    ...command.commands.flatMap((subcommand) => sectionsOf(subcommand, path)),
  ]
}

function anchorOf(path) {
  return `#${path.replaceAll(' ', '-')}`
}

/** The generated help with only these options, and without the subcommands, which have sections of their own. */
function usageOf(command, options) {
  const help = formatterOf(command)
  help.visibleCommands = () => []
  help.visibleOptions = () => options
  return help.formatHelp(command, help).replace('Usage: ', 'Usage: fenbu ').trimEnd()
}

/** The text that a command adds after its generated help. */
function examplesOf(command) {
  let text = ''
  command.configureOutput({ writeOut: (part) => (text += part), getOutHasColors: () => false })
  command.outputHelp()
  return text.replace(command.helpInformation(), '').trim()
}

/** One list for each set of subcommands that have options in common. */
function sharedOptionLists(parent) {
  const lists = new Map()
  for (const command of parent.commands)
    for (const option of optionsOf(command)) {
      const users = subcommandsWith(option, parent)
      if (users.length < 2 || users[0] !== command) continue
      const names = users.map((user) => user.name()).join(', ')
      lists.set(names, [...(lists.get(names) ?? []), option])
    }

  const help = formatterOf(parent)
  return [...lists].map(([names, options]) => {
    const width = Math.max(...options.map(({ flags }) => flags.length))
    const items = options.map((option) =>
      help.formatItem(option.flags, width, help.optionDescription(option), help),
    )
    return [`Options of ${names}:`, ...items].join('\n')
  })
}

function isShared(option, { parent }) {
  return parent !== null && subcommandsWith(option, parent).length > 1
}

/** The subcommands that have this option with the same description and default. */
function subcommandsWith(option, parent) {
  const help = formatterOf(parent)
  const isSame = (other) =>
    other.flags === option.flags && help.optionDescription(other) === help.optionDescription(option)
  return parent.commands.filter((command) => optionsOf(command).some(isSame))
}

function optionsOf(command) {
  return command.options.filter(({ hidden }) => !hidden)
}

function formatterOf(command) {
  return Object.assign(command.createHelp(), { helpWidth: WIDTH })
}
