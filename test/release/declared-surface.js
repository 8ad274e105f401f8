import { readDeclarations, ts } from './compiler.js'

/**
 * The surface that a package's declaration files describe, as paths that start at an export and contain no internal name.
 * A file can therefore move, and a type can become an alias, without changing a path. The steps of a path:
 *
 *   .name    property or method          (0)      first parameter         ()      return value
 *   []       value of an index signature new(0)   constructor parameter   new()   instance
 *   <0>      first type argument of a foreign type, such as Promise       ="x"    member of a union of strings
 */
export class DeclaredSurface {
  #program
  #checker
  /** Types by `SPECIFIER type|value NAME`. */
  #exports = new Map()
  #steps = new Map()

  /** `entryPoints` maps each import specifier to `{ types }`, its declaration file. */
  constructor(entryPoints) {
    this.#program = readDeclarations([...entryPoints.values()].map(({ types }) => types))
    const checker = this.#program.getTypeChecker()
    this.#checker = checker
    for (const [specifier, { types }] of entryPoints) {
      const module = checker.getSymbolAtLocation(this.#program.getSourceFile(types))
      for (const exported of checker.getExportsOfModule(module)) {
        const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
        if (symbol.flags & ts.SymbolFlags.Type)
          this.#exports.set(`${specifier} type ${exported.name}`, checker.getDeclaredTypeOfSymbol(symbol))
        if (symbol.flags & ts.SymbolFlags.Value && !this.#isTypeOnly(exported))
          this.#exports.set(`${specifier} value ${exported.name}`, checker.getTypeOfSymbol(symbol))
      }
    }
  }

  /**
   * One line `PATH -> STEP STEP …` for each export and each type that it leads to, at the type's shortest path. Paths that
   * match a pattern of `opaque` are not followed.
   */
  report(opaque = []) {
    const queue = [...this.#exports].map(([path, type]) => ({ path, types: [type], isExport: true }))
    const seen = new Set([...this.#exports.values()].flatMap((type) => this.#variants(type)))
    const lines = []
    for (const { path, types, isExport } of queue) {
      const steps = this.#stepsOfAll(types)
      if (steps.size > 0) lines.push(`${path} -> ${[...steps.keys()].sort().join(' ')}`)
      else if (isExport) lines.push(path)
      for (const [step, targets] of steps) {
        if (opaque.some((pattern) => pattern.test(`${path} ${step}`))) continue
        const unseen = targets.flatMap((type) => this.#variants(type)).filter((type) => !seen.has(type))
        for (const type of unseen) if (!type.isStringLiteral()) seen.add(type)
        // Strings are listed wherever they are allowed, except through a union that is exported itself.
        const isNamed = targets.every((type) => type.isUnion() && [...this.#exports.values()].includes(type))
        const strings = isNamed
          ? []
          : targets.flatMap((type) => this.#variants(type)).filter((type) => type.isStringLiteral())
        if (unseen.length + strings.length > 0)
          queue.push({ path: `${path} ${step}`, types: [...unseen, ...strings] })
      }
    }
    return lines.sort()
  }

  /** The paths in the lines of a report that this package does not have. */
  missing(lines) {
    return lines.flatMap((line) => {
      const [path, expected] = line.split(' -> ')
      const [specifier, kind, name, ...steps] = path.split(' ')
      const root = this.#exports.get(`${specifier} ${kind} ${name}`)
      const types = steps.reduce((from, step) => from && this.#stepsOfAll(from).get(step), root && [root])
      if (types === undefined) return [path]
      const found = this.#stepsOfAll(types)
      return (expected?.split(' ') ?? []).filter((step) => !found.has(step)).map((step) => `${path} ${step}`)
    })
  }

  #isTypeOnly(symbol) {
    if (!(symbol.flags & ts.SymbolFlags.Alias)) return false
    return (
      symbol.declarations.some(ts.isTypeOnlyImportOrExportDeclaration) ||
      this.#isTypeOnly(this.#checker.getImmediateAliasedSymbol(symbol))
    )
  }

  /** The members of a union, and the constraint of a generic type. */
  #variants(type) {
    const isGeneric = type.flags & ts.TypeFlags.Instantiable
    const concrete = isGeneric ? this.#checker.getBaseConstraintOfType(type) : type
    if (concrete === undefined) return []
    return concrete.isUnion() ? concrete.types.flatMap((member) => this.#variants(member)) : [concrete]
  }

  #stepsOfAll(types) {
    const steps = new Map()
    for (const type of types.flatMap((one) => this.#variants(one))) {
      if (!this.#steps.has(type)) this.#steps.set(type, [...this.#stepsOf(type)])
      for (const [step, target] of this.#steps.get(type))
        steps.set(step, [...(steps.get(step) ?? []), ...(target ? [target] : [])])
    }
    return steps
  }

  *#stepsOf(type) {
    const checker = this.#checker
    if (type.isStringLiteral()) yield [`=${JSON.stringify(type.value).replaceAll(' ', '\\u0020')}`]
    if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return
    const isReference = type.objectFlags & ts.ObjectFlags.Reference
    if (isReference && (checker.isTupleType(type) || this.#isForeign(type.symbol?.declarations?.[0]))) {
      for (const [at, argument] of checker.getTypeArguments(type).entries()) yield [`<${at}>`, argument]
      return
    }
    for (const property of checker.getPropertiesOfType(type)) {
      const name = property.name.replace(/^__@(\w+)@\d+$/, '[$1]')
      if (name !== 'prototype' && this.#isPublic(property.declarations?.[0]))
        yield [`.${name}`, checker.getTypeOfSymbol(property)]
    }
    for (const index of checker.getIndexInfosOfType(type))
      if (this.#isPublic(index.declaration)) yield ['[]', index.type]
    for (const [prefix, signatures] of [
      ['', type.getCallSignatures()],
      ['new', type.getConstructSignatures()],
    ])
      for (const signature of signatures.filter(({ declaration }) => this.#isPublic(declaration))) {
        for (const [at, parameter] of signature.parameters.entries())
          yield [`${prefix}(${at})`, checker.getTypeOfSymbol(parameter)]
        yield [`${prefix}()`, signature.getReturnType()]
      }
  }

  #isPublic(declaration) {
    if (declaration === undefined) return true
    const isHidden =
      ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier
    return (
      !isHidden &&
      !(declaration.name && ts.isPrivateIdentifier(declaration.name)) &&
      !this.#isForeign(declaration)
    )
  }

  #isForeign(declaration) {
    const file = declaration?.getSourceFile()
    if (file === undefined) return false
    return (
      this.#program.isSourceFileDefaultLibrary(file) || this.#program.isSourceFileFromExternalLibrary(file)
    )
  }
}
