import type { HessianValue } from '../hessian/value.ts'

/** A Java type, such as `List<demo.User>`. An array has the name `[]`, and its element as the only argument. */
export interface JavaType {
  readonly name: string
  readonly args: readonly JavaType[]
}

export interface Signature {
  readonly name: string
  readonly parameters: readonly JavaType[]
  /** The parameter types as `Class.getName()` spells them. */
  readonly erased: readonly string[]
  readonly result: JavaType
}

const PRIMITIVES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    boolean: 'Z',
    byte: 'B',
    char: 'C',
    short: 'S',
    int: 'I',
    long: 'J',
    float: 'F',
    double: 'D',
  }),
)

/** Classes that may be written without their package. */
const IMPORTS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'java.lang': 'Boolean Byte Character Short Integer Long Float Double String Object Void',
    'java.math': 'BigDecimal BigInteger RoundingMode',
    'java.time':
      'DayOfWeek Duration Instant LocalDate LocalDateTime LocalTime Month MonthDay OffsetDateTime OffsetTime Period Year ' +
      'YearMonth ZonedDateTime ZoneId ZoneOffset',
    'java.util':
      'Collection List ArrayList LinkedList Vector Queue Deque ArrayDeque Set HashSet LinkedHashSet SortedSet NavigableSet ' +
      'TreeSet EnumSet Map HashMap LinkedHashMap SortedMap NavigableMap TreeMap EnumMap Hashtable Properties BitSet ' +
      'Stack PriorityQueue Calendar Currency Date Locale UUID',
    'java.util.concurrent': 'CompletableFuture ConcurrentHashMap ConcurrentMap CopyOnWriteArrayList TimeUnit',
  }).flatMap(([home, names]) => names.split(' ').map((name) => [name, `${home}.${name}`] as const)),
)

const TOKENS = /[\p{L}_$][\p{L}\p{N}_$]*(?:\.[\p{L}\p{N}_$]+)*|\[\]|\.\.\.|\S/gu
const NAME = /^[\p{L}_$]/u
const TEXT_LENGTH_MAX = 4096
const FUTURE = 'java.util.concurrent.CompletableFuture'
const OBJECT: JavaType = { name: 'java.lang.Object', args: [] }

export function isPrimitive({ name }: JavaType): boolean {
  return PRIMITIVES.has(name)
}

/** Parses a type, which may use the type `variables` of its class. Returns undefined if it is malformed. */
export function parseType(text: string, variables: readonly string[] = []): JavaType | undefined {
  const tokens = tokensOf(text)
  const type = takeType(tokens, variables)
  return tokens.length === 0 ? type : undefined
}

/** Replaces each of `variables` by the argument at its position, or by `Object` if there is none. */
export function substitute(
  type: JavaType,
  variables: readonly string[],
  args: readonly JavaType[],
): JavaType {
  const at = variables.indexOf(type.name)
  if (at >= 0) return args[at] ?? OBJECT
  return { name: type.name, args: type.args.map((arg) => substitute(arg, variables, args)) }
}

/**
 * Parses a method as an interface declares it, such as `long add(int left, long right)`; parameter names are optional.
 * Returns undefined if it is malformed.
 */
export function parseSignature(text: string): Signature | undefined {
  const tokens = tokensOf(text)
  take(tokens, 'public')
  const [returned, name] = [takeType(tokens, []), takeName(tokens)]
  if (returned === undefined || name === undefined || !take(tokens, '(')) return undefined
  const parameters = take(tokens, ')') ? [] : takeList(tokens, ')', [])
  if (take(tokens, 'throws')) {
    do {
      if (takeName(tokens) === undefined) return undefined
    } while (take(tokens, ','))
  }
  take(tokens, ';')
  if (parameters === undefined || tokens.length > 0) return undefined
  // Dubbo sends the value of a future.
  const result = returned.name === FUTURE ? (returned.args[0] ?? OBJECT) : returned
  return { name, parameters, erased: parameters.map(erasure), result }
}

/** The name as `Class.getName()` spells it: `int`, `java.util.List`, `[Ljava.lang.String;`. */
function erasure({ name, args }: JavaType): string {
  return name === '[]' ? `[${binaryName(erasure(args[0]!))}` : name
}

/** The JVM descriptor of an erased name: `I`, `Ljava/util/List;`. */
export function descriptorOf(erased: string): string {
  return binaryName(erased).replaceAll('.', '/')
}

/** The parameter type that a scalar most likely has. Undefined for null and for containers. */
export function impliedType(value: HessianValue): string | undefined {
  if (value instanceof Uint8Array) return '[B'
  if (value instanceof Date) return 'java.util.Date'
  if (typeof value === 'object') return value?.kind === 'double' ? 'double' : undefined
  if (typeof value === 'string') return 'java.lang.String'
  return typeof value === 'boolean' ? 'boolean' : typeof value === 'number' ? 'int' : 'long'
}

function binaryName(erased: string): string {
  return erased.startsWith('[') ? erased : (PRIMITIVES.get(erased) ?? `L${erased};`)
}

/** In reverse order, so that the next token is the last. */
function tokensOf(text: string): string[] {
  return text.length > TEXT_LENGTH_MAX ? [] : (text.match(TOKENS) ?? []).reverse()
}

function take(tokens: string[], token: string): boolean {
  return tokens.at(-1) === token && tokens.pop() !== undefined
}

function takeName(tokens: string[]): string | undefined {
  return NAME.test(tokens.at(-1) ?? '') ? tokens.pop() : undefined
}

function takeType(tokens: string[], variables: readonly string[]): JavaType | undefined {
  if (take(tokens, '?') && !take(tokens, 'extends') && !take(tokens, 'super')) return OBJECT
  const given = takeName(tokens)
  if (given === undefined) return undefined
  const isVariable = variables.includes(given)
  const name = isVariable ? given : (IMPORTS.get(given) ?? given)
  // Any other bare name is a class whose package was forgotten.
  if (!isVariable && !name.includes('.') && !PRIMITIVES.has(name) && name !== 'void') return undefined
  const args = take(tokens, '<') ? takeList(tokens, '>', variables) : []
  if (args === undefined) return undefined
  let type: JavaType = { name, args }
  while (take(tokens, '[]') || take(tokens, '...')) type = { name: '[]', args: [type] }
  return type
}

function takeList(tokens: string[], end: string, variables: readonly string[]): JavaType[] | undefined {
  const types: JavaType[] = []
  do {
    if (end === ')') take(tokens, 'final')
    const type = takeType(tokens, variables)
    if (type === undefined) return undefined
    types.push(type)
    if (end === ')') takeName(tokens)
  } while (take(tokens, ','))
  return take(tokens, end) ? types : undefined
}
