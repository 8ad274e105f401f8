import { type ArgumentMetadata, type Type, ValidationPipe } from '@nestjs/common'
import { nameOf } from '../metadata.ts'

/** The protected members of `ValidationPipe`. A request-scoped pipe has only its methods until a request arrives. */
interface Validation {
  readonly expectedType?: Type
  readonly validatorOptions?: { readonly whitelist?: boolean }
  toValidate?(metadata: ArgumentMetadata): boolean
  validate(value: object, options: object): Promise<readonly Violation[]> | readonly Violation[]
}

interface Violation {
  readonly constraints?: Readonly<Record<string, string>>
}

/** A parameter that gets an argument of the sender. */
export interface SenderParameter {
  /** Such as `parameter 1 of Cart.add`. */
  readonly label: string
  /** False if the compiler has not emitted the types of the method's parameters. */
  readonly hasTypes: boolean
  readonly metatype: unknown
  /** The instances of all its pipes. */
  readonly pipes: readonly unknown[]
}

/** Says why a `ValidationPipe` would let every value of the parameter pass, or would remove all its properties. */
export async function validationProblem(parameter: SenderParameter): Promise<string | undefined> {
  const { label, hasTypes, metatype, pipes } = parameter
  for (const each of pipes) {
    if (!(each instanceof ValidationPipe)) continue
    const pipe = each as unknown as Validation
    if (!hasTypes && pipe.expectedType === undefined)
      return `ValidationPipe would check nothing for ${label}, because the compiler has not emitted its type; give the method a decorator, such as @UsePipes(), and compile with emitDecoratorMetadata`

    const type = pipe.expectedType ?? metatype
    if (await wouldEmpty(pipe, type))
      return `ValidationPipe with whitelist: true would remove every property of ${label}, because ${nameOf(type)} has no decorator of class-validator; give each property one, such as @Allow(), or declare the parameter with an interface`
  }
  return undefined
}

async function wouldEmpty(pipe: Validation, type: unknown): Promise<boolean> {
  // A callback passes no pipe.
  if (!pipe.validatorOptions?.whitelist || typeof type !== 'function' || type === Function) return false
  if (!pipe.toValidate?.({ type: 'body', metatype: type as Type })) return false

  // `forbidUnknownValues` reports a class without validators. `skipMissingProperties` keeps those of any other from running.
  const options = { ...pipe.validatorOptions, forbidUnknownValues: true, skipMissingProperties: true }
  try {
    const violations = await pipe.validate(Object.create(type.prototype), options)
    return violations.some(({ constraints }) => constraints?.['unknownValue'] !== undefined)
  } catch {
    // A condition of `@ValidateIf` has failed on the empty object, so the class has validators.
    return false
  }
}
