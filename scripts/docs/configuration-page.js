import { ReflectionKind } from 'typedoc'
import { GENERATED, table } from './markdown.js'

/** The configuration reference: every public interface whose name ends in `Options`, with the doc comments of its fields. */
export function configurationPage(project) {
  const sections = project.getChildrenByKind(ReflectionKind.Module).flatMap((module) => {
    const interfaces = module
      .getChildrenByKind(ReflectionKind.Interface)
      .filter(({ name }) => name.endsWith('Options'))
    return interfaces.length === 0 ? [] : [`## ${module.name}\n`, ...interfaces.map(section)]
  })
  return `${GENERATED}
# Configuration

The options of every entry point. \`connect(url, options)\` takes [\`ConnectOptions\`](#connectoptions). An unknown option is refused
with \`OPTION_UNKNOWN\`, and an invalid value with \`OPTION_INVALID\`. Names that end in \`Ms\` are milliseconds.

The flags, environment variables and configuration file of \`fenbu server\` are in the [command-line reference](cli.md#fenbu-server).
The other types are in the [API reference](api/README.md).

${sections.join('\n')}`
}

function section(options) {
  const rows = (options.children ?? []).map((field) => [
    `\`${field.name}\`${field.flags.isOptional ? '' : ' (required)'}`,
    `\`${typeOf(field)}\``,
    textOf(field.comment ?? (field.type?.declaration ?? field).signatures?.[0]?.comment),
  ])
  const introduction = textOf(options.comment).split('\n\n')[0]
  return [`### ${options.name}`, introduction, `${table(['option', 'type', 'description'], rows)}\n`]
    .filter(Boolean)
    .join('\n\n')
}

function typeOf({ type }) {
  return type === undefined ? 'function' : String(type)
}

function textOf(comment) {
  return comment?.summary.map(({ text }) => text).join('') ?? ''
}
