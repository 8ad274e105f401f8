import { checkRecord, foreignClassNames, invalidOption } from '../../platform/base/index.ts'
import { JAVA_NAME } from '../errors.ts'

/** Returns a copy of `fields` that is sent as an instance of `javaClass`, whatever type is declared for its place. */
export function javaObject<Fields extends object>(javaClass: string, fields: Fields): Fields {
  if (typeof javaClass !== 'string' || !JAVA_NAME.test(javaClass))
    throw invalidOption('javaObject', 'javaClass', javaClass, 'the name of a Java class')
  checkRecord('javaObject', 'fields', fields, 'an object')
  return withJavaClass(javaClass, { ...fields })
}

/** The class of an object that came from Java or from `javaObject`. */
export function javaClassOf(value: object): string | undefined {
  return foreignClassNames.get(value)
}

export function withJavaClass<Fields extends object>(javaClass: string, fields: Fields): Fields {
  foreignClassNames.set(fields, javaClass)
  return fields
}
