// The code for one field of a message. It has these parts:
//
//   type     the type of its property
//   size     the expression for its size, with the layout `l`
//   write    the statement that gives `m`'s field to the writer `w`
//   guard    a condition or a loop that `size` and `write` stand under
//   empty    the first value of the variable that the field is read into
//   read     the statement that reads it with `r`, if `tag` is its own
//   after    a statement for when all fields are read
//   value    the property's value
import protobuf from 'protobufjs';

const WIRE_BYTES = 2;
/** The highest field numbers whose tags take one byte, and two. */
const MAX_SHORT_NUMBER = 15;
const MAX_NUMBER = 2047;

/** For each scalar type: its type in TypeScript, its default, and the methods for it. */
const integer = { type: 'number', empty: '0', write: 'integer', writePresent: 'presentInteger' };
const SCALARS = {
  int32: { ...integer, read: 'int32' },
  int64: { ...integer, read: 'int64' },
  uint32: { ...integer, read: 'int64' },
  bool: {
    type: 'boolean',
    empty: 'false',
    write: 'bool',
    writePresent: 'presentBool',
    read: 'bool',
  },
  string: { type: 'string', empty: "''", write: 'text', writePresent: 'presentText', read: 'text' },
  bytes: {
    type: 'Uint8Array',
    empty: 'NO_BYTES',
    write: 'bytes',
    writePresent: 'presentBytes',
    read: 'bytes',
  },
};

const isMessage = (field) => field.resolvedType instanceof protobuf.Type;
const scalarOf = (field) =>
  SCALARS[field.resolvedType instanceof protobuf.Enum ? 'int32' : field.type];
const quoted = (text) => `'${text.replaceAll("'", "\\'")}'`;
const refuse = (text, file) => `throw new ${file.runtime('CorruptError')}(${quoted(text)});`;

/** Each kind of field has a function for its code, and the rules that this function obeys. */
function kindOf(field) {
  const { repeated, type, partOf } = field;
  if (field.map || field.id > MAX_NUMBER) return undefined;
  if (isMessage(field)) {
    return repeated
      ? { code: messageList, rules: ['max', 'refusal', 'countsAs', 'lazy'] }
      : { code: message, rules: ['required', 'emptyIfAbsent'] };
  }
  if (scalarOf(field) === undefined) return undefined;
  if (repeated && type.startsWith('int')) return { code: numberList, rules: ['max'] };
  if (repeated) return type === 'string' ? { code: textList, rules: [] } : undefined;
  // protobufjs represents `optional` as a oneof with one member.
  if (partOf !== null) {
    return { code: optionalScalar, rules: type.startsWith('int') ? ['negativeIsUnset'] : [] };
  }
  const own = { string: ['max', 'what', 'recurs'], bytes: ['lent', 'pieces'] }[type] ?? [];
  return { code: scalar, rules: [...own, 'emptyIsUnset', 'type', 'decode', 'encode'] };
}

/**
 * Throws for a field or a rule that it cannot write, so that no limit is lost in silence.
 *
 * @param file the `CodecFile` that the code is for
 */
export function fieldCode(field, rule, file) {
  const kind = kindOf(field);
  if (kind === undefined) throw new Error(`${field.fullName} is of a type that is not supported`);
  for (const name of Object.keys(rule)) {
    if (![...kind.rules, 'name', 'tagName'].includes(name))
      throw new Error(`the rule ${name} does not apply to ${field.fullName}`);
  }
  const name = rule.name ?? field.name;
  const isPlain = /^\w+$/.test(name);
  const hasLength = isMessage(field) || field.repeated || ['string', 'bytes'].includes(field.type);
  const place = {
    tag: field.id * 8 + (hasLength ? WIRE_BYTES : 0),
    sent: isPlain ? `m.${name}` : `m[${quoted(name)}]`,
    variable: `f${field.id}`,
  };
  const code = kind.code(field, rule, place, file);
  return {
    ...place,
    key: isPlain ? name : quoted(name),
    isOwnTag: `tag === ${place.tag}`,
    value: place.variable,
    ...code,
    size:
      field.id > MAX_SHORT_NUMBER ? `${file.sizeFunction('withLongTag')}(${code.size})` : code.size,
  };
}

/** A method of the writer, and the function for its size. */
const writtenBy = (method, tag, value, file) => ({
  size: `${file.sizeFunction(`${method}Size`)}(${value})`,
  write: `w.${method}(${tag}, ${value});`,
});

const writtenInPieces = (tag, pieces) => ({
  size: `l.pieces(${pieces})`,
  write: `w.pieces(${tag}, ${pieces});`,
});

function scalarWriting(method, rule, tag, sent, file) {
  if (rule.lent) return writtenInPieces(tag, `[${sent}]`);
  if (rule.pieces) return writtenInPieces(tag, sent);
  return writtenBy(method, tag, rule.encode ? `${file.import(rule.encode)}(${sent})` : sent, file);
}

const eachOf = (list) => `if (${list}) for (const each of ${list})`;

function scalar(field, rule, { tag, sent, variable }, file) {
  const { type, empty, write, read } = scalarOf(field);
  const code = {
    type: rule.type ? file.importType(rule.type) : type,
    ...scalarWriting(write, rule, tag, sent, file),
    empty: empty === 'NO_BYTES' ? file.runtime(empty) : empty,
    read: `${variable} = r.${rule.recurs ? 'name' : read}();`,
    value: rule.decode ? `${file.import(rule.decode)}(${variable})` : variable,
  };
  if (rule.max !== undefined) {
    const what = quoted(rule.what ?? `the field ${field.name}`);
    code.read = `${variable} = r.limitedText(${rule.max}, ${what});`;
  }
  if (rule.pieces) {
    code.doc =
      'In pieces, so that the sender need not join them. A decoded message has one, or none.';
    code.type = 'readonly Uint8Array[]';
    code.value = `${variable}.length === 0 ? [] : [${variable}]`;
  }
  if (rule.emptyIsUnset) {
    code.type += ' | undefined';
    code.value += ' || undefined';
  }
  return code;
}

function optionalScalar(field, rule, { tag, sent, variable }, file) {
  const { type, writePresent, read } = scalarOf(field);
  const code = {
    ...writtenBy(writePresent, tag, sent, file),
    read: `${variable} = r.${read}();`,
  };
  if (!rule.negativeIsUnset) {
    return { ...code, type: `${type} | undefined`, variableType: `${type} | undefined` };
  }
  const guard = `if ((${sent} ?? -1) >= 0)`;
  return { ...code, doc: 'Negative if it is not set.', type, empty: '-1', guard };
}

function numberList(field, { max }, { tag, sent, variable }, file) {
  return {
    ...listOf('number'),
    ...writtenBy('packed', tag, sent, file),
    // The numbers may come packed, or each with a tag.
    isOwnTag: `tag >>> 3 === ${field.id}`,
    // An `int32` is written like an `int64`.
    read: `r.int64s(tag, ${variable}${max === undefined ? '' : `, ${max}`});`,
  };
}

function textList(_field, _rule, { tag, sent, variable }, file) {
  return {
    ...listOf('string'),
    ...writtenBy('presentText', tag, 'each', file),
    guard: eachOf(sent),
    read: `${variable}.push(r.text());`,
  };
}

const listOf = (type) => ({ type: `readonly ${type}[]`, variableType: `${type}[]`, empty: '[]' });

function message(field, rule, { tag, sent, variable }, file) {
  const { type, size, write, read } = file.namesOf(field.resolvedType);
  const code = {
    type: rule.required || rule.emptyIfAbsent ? type : `${type} | undefined`,
    variableType: `${type} | undefined`,
    guard: `if (${sent})`,
    size: `${size}(l, ${sent})`,
    write: `${write}(w, ${tag}, ${sent});`,
    read: `${variable} = ${read}(r);`,
  };
  if (rule.required) {
    code.after = `if (${variable} === undefined) ${refuse(`${field.name} is missing`, file)}`;
  }
  if (rule.emptyIfAbsent) code.value = `${variable} ?? ${file.runtime('emptyMessage')}(${read})`;
  return code;
}

function messageList(field, rule, { tag, sent, variable }, file) {
  const { type, size, write, read } = file.namesOf(field.resolvedType);
  const { max, refusal = `a message has more than ${max} entries in ${field.name}` } = rule;
  const code = {
    ...listOf(type),
    guard: eachOf(sent),
    size: `${size}(l, each)`,
    write: `${write}(w, ${tag}, each);`,
    read: `${variable}.push(${read}(r));`,
  };
  const limit = (count) =>
    max === undefined ? [] : [`if (${count} > ${max}) ${refuse(refusal, file)}`];
  if (rule.lazy) {
    const entries = `new ${file.runtime('EncodedEntries')}(r.entered(), ${tag}, ${variable}, ${read})`;
    return {
      ...code,
      type: `${file.runtime('Entries')}<${type}>`,
      variableType: undefined,
      empty: '0',
      read: [`${variable}++;`, ...limit(variable), 'r.passOver();'],
      after: `const ${variable}Entries = ${variable} === 0 ? ${file.runtime('NO_ENTRIES')} : ${entries};`,
      value: `${variable}Entries`,
    };
  }
  if (rule.countsAs) {
    const counter = `${variable}Count`;
    const add = `${counter} += Math.max(1, ${variable}.at(-1)!.${rule.countsAs}.length);`;
    return { ...code, counter, read: [code.read, add, ...limit(counter)] };
  }
  return { ...code, read: [code.read, ...limit(`${variable}.length`)] };
}
