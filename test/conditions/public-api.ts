// Lists the members of the public API from the declarations in dist, so that a table can be checked for completeness.
import { relative } from 'node:path'
import { readDeclarations, ts } from '../release/compiler.js'
import { CURRENT, entryPoints } from '../release/released-build.js'

/** A function, property, method or parameter that a program can reach from an entry point. */
export interface Member {
  /** The module and the declaration, such as `mq ConsumeOptions.onDead` or `mq Queue.consume(handler)`. */
  readonly id: string
  /** The last part of the id, such as `onDead` or `handler`. */
  readonly name: string
  /** True if the application passes it to fenbu, and false if fenbu provides it. */
  readonly isInput: boolean
  /** True for a function, and for an array or record of functions. */
  readonly isFunction: boolean
  /** True if the application chooses its type: it is `unknown` or a type parameter, or an array or record of those. */
  readonly isData: boolean
}

/** Takes some seconds, so `completeness.test.ts` calls it once for all tables. */
export function publicMembers(): Member[] {
  const files = [...entryPoints(CURRENT).values()].map(({ types }) => types)
  const program = readDeclarations(files)
  const checker = program.getTypeChecker()
  const members = new Map<string, Member>()

  const isOwn = (declaration) => declaration?.getSourceFile().fileName.startsWith(`${CURRENT}dist/`) === true

  /** A declaration is followed once in each direction, with its type parameters instead of their arguments. */
  const followed = [new Set(), new Set()]
  function isNew(node, isInput: boolean): boolean {
    const known = followed[Number(isInput)]
    return !known.has(node) && Boolean(known.add(node))
  }

  function visitMember(symbol, isInput: boolean): void {
    for (const declaration of symbol.declarations ?? []) {
      if (!isOwn(declaration) || isHidden(declaration) || !isNew(declaration, isInput)) continue
      const type = checker.getTypeOfSymbol(declaration.symbol)
      const id = idOf(declaration)
      const overload = members.get(`${isInput} ${id}`)
      const elements = elementsOf(type)
      members.set(`${isInput} ${id}`, {
        id,
        name: symbol.name,
        isInput,
        isFunction: overload?.isFunction || elements.some((each) => each.getCallSignatures().length > 0),
        isData: overload?.isData || elements.some((each) => each.flags & CHOSEN_BY_APPLICATION),
      })
      visitType(type, isInput)
    }
  }

  function visitType(type, isInput: boolean): void {
    if (type === undefined || !isNew(type, isInput)) return
    for (const part of partsOf(type)) visitType(part, isInput)
    // The application can pass an instance of such a class only after it has got one from fenbu.
    if (!(type.flags & ts.TypeFlags.Object) || (isInput && type.getProperties().some(isPrivateField))) return

    for (const property of type.getProperties()) visitMember(property, isInput)
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      if (!isOwn(signature.declaration) || isHidden(signature.declaration)) continue
      // The arguments of a function come from the other side than the function itself.
      for (const parameter of signature.parameters) visitMember(parameter, !isInput)
      if (isNew(signature.declaration.parameters, isInput)) visitType(signature.getReturnType(), isInput)
    }
  }

  function partsOf(type) {
    if (type.isUnionOrIntersection()) return type.types
    if (type.flags & ts.TypeFlags.Instantiable) return [checker.getBaseConstraintOfType(type)]
    const isReference = type.objectFlags & ts.ObjectFlags.Reference
    return [...(isReference ? checker.getTypeArguments(type) : []), type.getStringIndexType()]
  }

  function elementsOf(type, depth = 0) {
    if (type.isUnionOrIntersection()) return type.types.flatMap((each) => elementsOf(each, depth))
    const element = checker.isArrayType(type) ? type.getNumberIndexType() : type.getStringIndexType()
    return element && depth === 0 ? elementsOf(element, 1) : [type]
  }

  for (const file of files) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file))
    for (const exported of checker.getPropertiesOfType(checker.getTypeOfSymbol(module)))
      visitMember(
        exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported,
        false,
      )
  }
  return [...members.values()].sort((one, other) => one.id.localeCompare(other.id))
}

const CHOSEN_BY_APPLICATION = ts.TypeFlags.Unknown | ts.TypeFlags.Any | ts.TypeFlags.Instantiable

function isPrivateField(symbol): boolean {
  return symbol.name.startsWith('#')
}

function isHidden(declaration): boolean {
  const modifiers = ts.getCombinedModifierFlags(declaration)
  return (
    Boolean(modifiers & ts.ModifierFlags.NonPublicAccessibilityModifier) ||
    declaration.name?.text?.[0] === '#'
  )
}

function idOf(declaration): string {
  let path = ''
  for (let node = declaration; !ts.isSourceFile(node); node = node.parent) {
    const name = nameOf(node)
    if (name !== undefined) path = (ts.isParameter(node) ? `(${name})` : `.${name}`) + path
  }
  const [module] = relative(`${CURRENT}dist`, declaration.getSourceFile().fileName).split('/')
  // The tables have the outbox and the inbox under the entry point that exports them.
  return `${module.replace(/^(?:outbox|inbox)$/, 'transaction')} ${path.slice(1)}`
}

function nameOf(node): string | undefined {
  if (ts.isConstructorDeclaration(node)) return 'new'
  return node.name && ts.isObjectBindingPattern(node.name) ? 'options' : node.name?.getText()
}
