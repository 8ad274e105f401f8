import { checkRecord, invalidOption } from '../../platform/base/index.ts'
import { type JavaType, parseSignature, parseType, type Signature, substitute } from './java-type.ts'

/** Declarations of Java types, for what JavaScript values do not imply. */
export interface JavaTypeOptions {
  /**
   * Method signatures by interface: `{ 'demo.Greeter': { add: 'long add(int, long)' } }`. The key is the method's name
   * in TypeScript, so each overload gets a key of its own.
   */
  readonly interfaces?: Readonly<Record<string, Readonly<Record<string, string>>>>
  /**
   * Field types by class, or `'enum'`: `{ 'demo.User': { id: 'long' }, 'demo.Role': 'enum' }`. A generic class names its
   * type variables: `{ 'demo.Result<T>': { data: 'T' } }`.
   */
  readonly classes?: Readonly<Record<string, 'enum' | Readonly<Record<string, string>>>>
}

const TYPE_ADVICE = 'with the package of each class of your own'

interface JavaClass {
  readonly variables: readonly string[]
  readonly fields: ReadonlyMap<string, JavaType>
}

/** Parsed declarations. */
export class JavaTypes {
  readonly #interfaces = new Map<string, ReadonlyMap<string, Signature>>()
  readonly #classes = new Map<string, 'enum' | JavaClass>()

  /** Throws `OPTION_INVALID`. */
  constructor(where: string, { interfaces = {}, classes = {} }: JavaTypeOptions) {
    checkRecord(where, 'interfaces', interfaces, 'an object of signatures by interface')
    checkRecord(where, 'classes', classes, 'an object of field types by class')
    const signature = `a signature such as "long add(int, long)", ${TYPE_ADVICE}`
    for (const [name, methods] of Object.entries(interfaces))
      this.#interfaces.set(name, parseAll(where, `interfaces.${name}`, methods, parseSignature, signature))
    const type = `a Java type such as "List<demo.User>", ${TYPE_ADVICE}`
    for (const [key, fields] of Object.entries(classes)) {
      const [name = '', ...variables] = key.match(/[^\s<,>]+/g) ?? []
      const parse = (text: string): JavaType | undefined => parseType(text, variables)
      this.#classes.set(
        name,
        fields === 'enum'
          ? fields
          : { variables, fields: parseAll(where, `classes.${key}`, fields, parse, type) },
      )
    }
  }

  signature(service: string, method: string): Signature | undefined {
    return this.#interfaces.get(service)?.get(method)
  }

  /**
   * Finds the TypeScript method for a call from Java. `erased` is empty if the caller sent no types. Returns undefined
   * if the Java name is declared, and no single overload fits.
   */
  resolve(service: string, name: string, erased: readonly string[], count: number): string | undefined {
    const declared = this.#interfaces.get(service)
    const overloads = [...(declared ?? [])].filter(([, signature]) => signature.name === name)
    if (overloads.length === 0) return declared?.has(name) ? undefined : name
    const fitting = overloads.filter(
      ([, signature]) =>
        signature.erased.length === count && erased.every((type, at) => type === signature.erased[at]),
    )
    return fitting.length === 1 ? fitting[0]![0] : undefined
  }

  isEnum(name: string): boolean {
    return this.#classes.get(name) === 'enum'
  }

  isDeclared(name: string): boolean {
    return this.#classes.has(name)
  }

  hasFields(name: string): boolean {
    const declared = this.#classes.get(name)
    return typeof declared === 'object' && declared.fields.size > 0
  }

  /** The declared type of a field, with the type arguments of its class filled in. */
  fieldType({ name, args }: JavaType, field: string): JavaType | undefined {
    const declared = this.#classes.get(name)
    if (declared === undefined || declared === 'enum') return undefined
    const type = declared.fields.get(field)
    return type && declared.variables.length > 0 ? substitute(type, declared.variables, args) : type
  }
}

function parseAll<Parsed>(
  where: string,
  path: string,
  texts: Readonly<Record<string, string>>,
  parse: (text: string) => Parsed | undefined,
  allowed: string,
): ReadonlyMap<string, Parsed> {
  checkRecord(where, path, texts, 'an object of strings')
  return new Map(
    Object.entries(texts).map(([key, text]) => {
      const parsed = typeof text === 'string' ? parse(text) : undefined
      if (parsed === undefined) throw invalidOption(where, `${path}.${key}`, text, allowed)
      return [key, parsed]
    }),
  )
}
