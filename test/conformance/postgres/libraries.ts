import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { execute } from '../command.ts';
import { installPackages } from '../examples/packages.ts';

const PACKAGES = {
  '@prisma/adapter-pg': '7.10.1',
  '@prisma/client': '7.10.1',
  'drizzle-orm': '0.45.4',
  pg: '8.23.1',
  postgres: '4.4.0',
  // It generates `@prisma/client`, which has no release 8.
  prisma: '7.10.1',
  sequelize: '6.37.8',
  typeorm: '1.1.4',
};

const PRISMA_SCHEMA = `generator client {
  provider = "prisma-client-js"
  output = "./prisma-client"
}
datasource db {
  provider = "postgresql"
}
model items {
  n Int @id
}
`;

/** How long a transaction waits for the pool's only connection. */
const POOL_WAIT_MS = 3_000;

export interface Transaction {
  query(sql: string): Promise<unknown>;
  /** Adds a row to `items` through the library's models, whose errors may have other shapes. */
  insert(n: number): Promise<unknown>;
}

/** A pool of one connection. */
export interface Database extends AsyncDisposable {
  transaction(work: (tx: Transaction) => Promise<unknown>): Promise<unknown>;
}

/** Returns the `require` that finds the libraries. */
export async function installLibraries(folder: string): Promise<NodeJS.Require> {
  await installPackages(folder, 'database-libraries', PACKAGES);
  writeFileSync(join(folder, 'package.json'), '{}');
  writeFileSync(join(folder, 'schema.prisma'), PRISMA_SCHEMA);
  // Prisma would report its use, and download an engine that only migrations need.
  const env = { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' };
  const prisma = 'node_modules/prisma/build/index.js';
  await execute(process.execPath, [prisma, 'generate'], { cwd: folder, env });
  return createRequire(join(folder, 'package.json'));
}

/** A lost connection also fails its query, so the events need no handling. */
function poolAt(load: NodeJS.Require, connectionString: string) {
  const { Pool } = load('pg');
  return new Pool({ connectionString, max: 1, connectionTimeoutMillis: POOL_WAIT_MS })
    .on('error', () => {})
    .on('connect', (connection) => connection.on('error', () => {}));
}

type Open = (load: NodeJS.Require, url: string) => Promise<Database>;

export const LIBRARIES: Readonly<Record<string, Open>> = {
  async Sequelize(load, url) {
    const { Sequelize, DataTypes } = load('sequelize');
    const db = new Sequelize(url, {
      logging: false,
      pool: { max: 1, acquire: POOL_WAIT_MS },
      dialectOptions: { connectionTimeoutMillis: POOL_WAIT_MS / 2 },
    });
    const n = { type: DataTypes.INTEGER, primaryKey: true };
    const items = db.define('items', { n }, { timestamps: false });
    return {
      transaction: (work) =>
        db.transaction((transaction) =>
          work({
            query: (sql) => db.query(sql, { transaction }),
            insert: (n) => items.create({ n }, { transaction }),
          }),
        ),
      [Symbol.asyncDispose]: () => db.close(),
    };
  },

  async Prisma(load, url) {
    const { PrismaPg } = load('@prisma/adapter-pg');
    const { PrismaClient } = load('./prisma-client');
    const adapter = new PrismaPg(poolAt(load, url), { disposeExternalPool: true });
    const db = new PrismaClient({ adapter });
    return {
      transaction: (work) =>
        db.$transaction((tx) =>
          work({
            query: (sql) => tx.$executeRawUnsafe(sql),
            insert: (n) => tx.items.create({ data: { n } }),
          }),
        ),
      [Symbol.asyncDispose]: () => db.$disconnect(),
    };
  },

  async Drizzle(load, url) {
    const { pgTable, integer } = load('drizzle-orm/pg-core');
    const pool = poolAt(load, url);
    const { drizzle } = load('drizzle-orm/node-postgres');
    const items = pgTable('items', { n: integer() });
    return {
      // Given the pool, Drizzle would never release a connection whose BEGIN fails.
      async transaction(work) {
        const connection = await pool.connect();
        return await drizzle(connection)
          .transaction((tx) =>
            work({
              query: (sql) => tx.execute(sql),
              insert: (n) => tx.insert(items).values({ n }),
            }),
          )
          .finally(() => connection.release());
      },
      [Symbol.asyncDispose]: () => pool.end(),
    };
  },

  async 'Drizzle on postgres.js'(load, url) {
    const { pgTable, integer } = load('drizzle-orm/pg-core');
    // It would ignore the port beside a socket's folder.
    const { port } = new URL(url);
    const sql = load('postgres').default(url, {
      max: 1,
      connect_timeout: POOL_WAIT_MS / 1_000,
      port,
    });
    const db = load('drizzle-orm/postgres-js').drizzle(sql);
    const items = pgTable('items', { n: integer() });
    return {
      transaction: (work) =>
        db.transaction((tx) =>
          work({
            query: (text) => tx.execute(text),
            insert: (n) => tx.insert(items).values({ n }),
          }),
        ),
      [Symbol.asyncDispose]: () => sql.end({ timeout: 0 }),
    };
  },

  async TypeORM(load, url) {
    const { DataSource, EntitySchema } = load('typeorm');
    const items = new EntitySchema({
      name: 'items',
      columns: { n: { type: 'int', primary: true } },
    });
    const limits = { poolSize: 1, connectTimeoutMS: POOL_WAIT_MS };
    const db = await new DataSource({
      type: 'postgres',
      url,
      entities: [items],
      ...limits,
    }).initialize();
    return {
      transaction: (work) =>
        db.transaction((tx) =>
          work({ query: (sql) => tx.query(sql), insert: (n) => tx.insert(items, { n }) }),
        ),
      [Symbol.asyncDispose]: () => db.destroy(),
    };
  },
};
