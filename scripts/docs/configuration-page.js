import { ReflectionKind } from 'typedoc'
import { GENERATED, table } from './markdown.js'

/** The configuration reference: every public interface whose name ends in `Options`, with the doc comments of its fields. */
export function configurationPage(project) {
  const modules = project.getChildrenByKind(ReflectionKind.Module)
  const all = modules.flatMap(interfacesOf)
  const sections = modules.flatMap((module) => {
    const own = interfacesOf(module).map((options) => section(options, all))
    return own.length === 0 ? [] : [`## ${module.name}\n`, ...own]
  })
  return `${GENERATED}
# Configuration

The options of every entry point. \`connect(url, options)\` takes [\`ConnectOptions\`](#connectoptions). An unknown option is refused
with \`OPTION_UNKNOWN\`, and an invalid value with \`OPTION_INVALID\`. Options are the own properties of an object, so a \`Set\`, a promise or an instance with
methods or getters is invalid. Names that end in \`Ms\` are milliseconds.

The flags, environment variables and configuration file of \`fenbu server\` are in the [command-line reference](cli.md#fenbu-server).
The other types are in the [API reference](api/README.md).

${sections.join('\n')}`
}

function interfacesOf(module) {
  return module.getChildrenByKind(ReflectionKind.Interface).filter(({ name }) => name.endsWith('Options'))
}

/** A table of the interface's own options, and links to those that it inherits from one of `all`. */
function section(options, all) {
  const rows = []
  const inherited = new Map()
  for (const field of options.children ?? []) {
    const owner = ownerOf(field, all)
    if (owner === options) rows.push(rowOf(field))
    else inherited.set(owner, [...(inherited.get(owner) ?? []), `\`${field.name}\``])
  }

  const paragraphs = [
    `### ${options.name}`,
    textOf(options.comment).split('\n\n')[0],
    ...[...inherited].map(([owner, names]) => `Inherited from ${linkTo(owner, all)}: ${names.join(', ')}.`),
    rows.length > 0 && table(['option', 'type', 'description'], rows),
  ]
  return `${paragraphs.filter(Boolean).join('\n\n')}\n`
}

/** The interface whose table describes a field. A required field stays in every table, so that no reader misses it. */
function ownerOf(field, all) {
  if (!field.inheritedFrom || !field.flags.isOptional) return field.parent
  // TypeDoc does not resolve `inheritedFrom` through `Omit` and `Pick`, so the declarations are compared.
  const isOriginal = (other) =>
    other.name === field.name && !other.inheritedFrom && declarationOf(other) === declarationOf(field)
  return all.find(({ children }) => children?.some(isOriginal)) ?? field.parent
}

/** The place of a field in the source, and its row, which a type argument can change. */
function declarationOf(field) {
  const { packagePath, pos } = field.project.getSymbolIdFromReflection(field)
  return JSON.stringify([packagePath, pos, rowOf(field)])
}

/** Several entry points may use one name. The anchors of its later headings are numbered. */
function linkTo(options, all) {
  const index = all.filter(({ name }) => name === options.name).indexOf(options)
  return `[\`${options.name}\`](#${options.name.toLowerCase()}${index === 0 ? '' : `-${index}`})`
}

function rowOf(field) {
  return [
    `\`${field.name}\`${field.flags.isOptional ? '' : ' (required)'}`,
    `\`${typeOf(field)}\``,
    textOf(field.comment ?? (field.type?.declaration ?? field).signatures?.[0]?.comment),
  ]
}

function typeOf({ type }) {
  return type === undefined ? 'function' : String(type)
}

function textOf(comment) {
  return comment?.summary.map(({ text }) => text).join('') ?? ''
}
