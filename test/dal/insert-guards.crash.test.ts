import { insertGuards } from './insert-guards.ts'

insertGuards('postgres')
insertGuards('mariadb')
