import { obstacles } from './obstacles.ts'

obstacles('postgres')
obstacles('mariadb')
