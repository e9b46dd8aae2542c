// What is in the package, and the ways to get it.
import assert from 'node:assert';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { app, check, project, root, run, work } from './workshop.mjs';

export default async function contents() {
  await check('the package has the types of the API, and not those of the broker', () => {
    const folders = globSync('{*,core/*}', { cwd: join(app(), 'node_modules/varve/dist/types') });
    assert(folders.includes('client') && !folders.includes('core/broker'), folders.join(' '));
  });

  await check('the package has no pages for contributors, whose links would be dead there', () => {
    const cwd = join(app(), 'node_modules/varve');
    const pages = globSync('{src,test,bench}/**/*.md', { cwd });
    assert(pages.includes('src/manual/README.md'));
    assert.deepStrictEqual(
      pages.filter((page) => !page.startsWith('src/manual/')),
      [],
    );
  });

  await check('an embedded broker loads few files', () => {
    const program = `
      import assert from 'node:assert';
      import { registerHooks } from 'node:module';
      const files = [];
      registerHooks({ load(url, context, next) { files.push(url); return next(url, context); } });
      const broker = await (await import('varve/testing')).startBroker();
      const own = files.filter((url) => url.includes('/varve/dist/'));
      assert(own.length <= 16, own.join(' '));
      await broker.close();`;
    run(app(), process.execPath, ['--input-type=module', '-e', program]);
  });

  await check('a client loads none of the server', () => {
    const program = `
      import assert from 'node:assert';
      import { registerHooks } from 'node:module';
      let bytes = 0;
      registerHooks({ load(url, context, next) {
        const loaded = next(url, context);
        if (url.includes('/varve/dist/')) bytes += loaded.source?.length ?? 0;
        return loaded;
      } });
      const { connect } = await import('varve/client');
      const { code } = await connect({ brokers: ['127.0.0.1:1'] }).catch((error) => error);
      assert.equal(code, 'NETWORK_EXCEPTION');
      assert(bytes > 0 && bytes < 1_200_000, bytes + ' bytes');`;
    run(app(), process.execPath, ['--input-type=module', '-e', program]);
  });

  await check('a client knows no test runner, and compiles no code from text', () => {
    const program = `
      import assert from 'node:assert';
      import { registerHooks } from 'node:module';
      let code = '';
      registerHooks({ load(url, context, next) {
        const loaded = next(url, context);
        if (url.includes('/varve/dist/')) code += loaded.source;
        return loaded;
      } });
      const { connect } = await import('varve/client');
      await assert.rejects(connect({ brokers: ['127.0.0.1:1'] }), { code: 'NETWORK_EXCEPTION' });
      assert(code.includes('function connect('));
      assert.equal(/\\b(jest|vitest|sinon|node:test|node:vm|new Function)\\b/i.exec(code)?.[0], undefined);`;
    run(app(), process.execPath, ['--input-type=module', '-e', program]);
  });

  await check('a Git address installs a package that works', () => {
    const bare = join(work, 'varve.git');
    run(work, 'git', ['clone', '--quiet', '--bare', root, bare]);
    run(project('by-git', [`git+file://${bare}`]), process.execPath, ['use.mjs']);
  });
}
