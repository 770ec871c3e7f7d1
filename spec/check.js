// Runs the model with Quint's TypeScript evaluator. eng/check-spec calls it.
//
//   node spec/check.js runs SEED COUNT FOLDER   checks the invariants, counts the witnesses, and writes the traces
//   node spec/check.js mistakes [NAME...]       expects each mistake of mistakes.txt to violate its invariant
//   node spec/check.js accept FOLDER            expects the model to accept each recorded run
//   node spec/check.js circles SEED COUNT       checks the invariants of circle.qnt, its witnesses and its mistakes
//
// It uses Quint as a library, because the command parses and checks the types for many seconds at each start.
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const quint = (name) => require(`@informalsystems/quint/dist/src/${name}`);
const { load, parse } = quint("cliCommands");
const { toExpr } = quint("cliHelpers");
const { newRng } = quint("rng");
const { Evaluator } = quint("runtime/impl/evaluator");
const { noExecutionListener } = quint("runtime/trace");

const ROUNDS = 20; // of one run
const MAX_RUNS = 300; // in which a mistake must show
const INVARIANTS = ["agreement", "validity", "durability"];
const WITNESSES = [
  "decided", "changedView", "reproposed", "decidedInLaterView", "movedWindow", "fetchedState", "restartedWithVotes",
  "crossedEpoch", "decidedInLaterEpoch",
];
const ACTIONS = [
  "Propose", "Accept", "Prepare", "SendCommit", "Commit", "Execute", "SignCheckpoint", "MoveWindow", "FetchState",
  "SaveState", "LeaveView", "EnterView", "Restart", "EnterEpoch",
];
const CIRCLE_INVARIANTS = ["validity", "atMostOnce", "fairness", "secrecy", "finality", "progress"];
const CIRCLE_WITNESSES = [
  "settled", "ranAhead", "outvoted", "notAgreed", "ranAgain", "settledAfterNotAgreed", "refusedReplay", "refusedRows",
  "refusedRollback", "keptAgreed",
];

function fail(message) {
  console.error(message);
  process.exitCode = 1;
}

function unwrap(result) {
  if (result.isRight()) return result.value;
  throw new Error(result.value.message ?? result.value.stage.errors.map((error) => error.explanation).join("\n"));
}

/** A value of Quint as plain JSON. Sets become arrays. */
function plain(value) {
  if (value.kind !== "app") return value.kind === "int" ? Number(value.value) : value.value;
  const items = value.args.map(plain);
  if (value.opcode === "variant") return { tag: items[0], value: items[1] };
  if (value.opcode !== "Rec") return items;
  return Object.fromEntries(items.flatMap((name, i) => (i % 2 === 0 ? [[name, items[i + 1]]] : [])));
}

/** Loads a module as a state machine whose actions and values are given as Quint expressions. */
async function open(file) {
  const parsed = unwrap(await parse(unwrap(await load({ input: file, main: path.basename(file, ".qnt") }))));
  const rng = newRng(0n);
  const evaluator = new Evaluator(parsed.resolver.table, noExecutionListener, rng);
  const expressions = new Map();
  const value = (text) => {
    if (!expressions.has(text)) expressions.set(text, unwrap(toExpr(parsed, text)));
    return plain(unwrap(evaluator.evaluate(expressions.get(text))));
  };
  const take = (action) => {
    const isEnabled = value(action);
    if (isEnabled) evaluator.shift();
    evaluator.trace.reset();
    return isEnabled;
  };
  // The state of the generator is a counter, so neighbouring states would give the same numbers, shifted by one.
  return { value, take, seed: (seed) => rng.setState(BigInt(seed) << 20n) };
}

/** Makes one run of runs.qnt or circle.qnt, and pauses after each round. */
function* run(model, seed) {
  model.seed(seed);
  for (let round = 0; round <= ROUNDS; round++) {
    if (!model.take(round === 0 ? "init" : "step")) throw new Error(`Seed ${seed} is stuck in round ${round}.`);
    yield round;
  }
}

async function runs(firstSeed, count, folder) {
  const model = await open(path.join(__dirname, "runs.qnt"));
  const counts = Object.fromEntries(WITNESSES.map((name) => [name, 0]));
  let inputs = 0;
  for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(count); seed++) {
    const [log, seen] = [[], new Set()];
    for (const round of run(model, seed)) {
      log.push(...model.value("current.log"));
      WITNESSES.filter((name) => !seen.has(name) && model.value(name)).forEach((name) => seen.add(name));
      const violated = INVARIANTS.filter((name) => !model.value(name));
      if (violated.length === 0) continue;
      fail(`Seed ${seed} violates ${violated.join(" and ")} in round ${round}. Its trace is in ${folder}.`);
      break;
    }
    const lines = [
      { faulty: model.value("current.cluster.faulty"), witnesses: [...seen] },
      ...log.map(({ replica, input, after }) => ({ replica, input, after })),
    ];
    fs.writeFileSync(path.join(folder, `${seed}.jsonl`), lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
    seen.forEach((name) => counts[name]++);
    inputs += log.length;
  }
  report(`${count} runs with ${inputs} inputs, from seed ${firstSeed} on. Runs with each witness:`, counts);
}

function report(title, counts) {
  console.log(title);
  for (const [name, count] of Object.entries(counts)) {
    console.log(`  ${name.padEnd(24)}${count}`);
    if (count === 0) fail(`${name} never occurred.`);
  }
}

function readMistakes(file) {
  const blocks = fs.readFileSync(path.join(__dirname, file), "utf8").split(/^== /m).slice(1);
  return blocks.map((block) => {
    const [name, invariant, how] = block.split("\n")[0].split(" | ");
    const [, fragment, replacement = ""] = block.match(/^- (.*)(?:\n\+ (.*))?/m);
    const [, seed, attack] = how.match(/^(?:seed (\d+)|(\w+))$/);
    return { name, invariant, firstSeed: Number(seed), attack, fragment, replacement };
  });
}

async function search(file, { invariant, firstSeed }) {
  const model = await open(file);
  for (let seed = firstSeed; seed < firstSeed + MAX_RUNS; seed++) {
    for (const round of run(model, seed)) {
      if (!model.value(invariant)) return `seed ${seed}, round ${round}`;
    }
  }
}

async function tryAttack(folder, { invariant, attack }) {
  const model = await open(path.join(folder, "attacks.qnt"));
  const holds = `${attack}.has${invariant[0].toUpperCase()}${invariant.slice(1)}()`;
  return model.value(holds) ? undefined : attack;
}

/** Makes each mistake in a copy of the file. `find` gets the copy's folder, and says how the invariant is violated. */
async function expectViolations(file, chosen, find) {
  const source = fs.readFileSync(path.join(__dirname, file), "utf8");
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "spec-"));
  process.on("exit", () => fs.rmSync(folder, { recursive: true }));
  fs.cpSync(__dirname, folder, { recursive: true, filter: (name) => name === __dirname || name.endsWith(".qnt") });
  for (const mistake of chosen) {
    const { name, invariant, fragment, replacement } = mistake;
    const parts = source.split(fragment);
    if (parts.length !== 2) throw new Error(`${name}: ${file} must have this exactly once: ${fragment}`);
    fs.writeFileSync(path.join(folder, file), parts.join(replacement));
    const found = await find(folder, mistake);
    if (found) console.log(`${name.padEnd(40)} violates ${invariant}: ${found}`);
    else fail(`${name} does not violate ${invariant}.`);
  }
}

async function mistakes(...names) {
  const unchanged = await open(path.join(__dirname, "attacks.qnt"));
  const chosen = readMistakes("mistakes.txt").filter(({ name }) => names.length === 0 || names.includes(name));
  if (chosen.length < Math.max(1, names.length)) fail("There is no such mistake.");
  for (const { attack } of chosen) {
    if (attack && !unchanged.value(`${attack}.isSafe()`)) fail(`${attack} succeeds without a mistake.`);
  }
  await expectViolations("pbft.qnt", chosen, (folder, mistake) =>
    mistake.attack ? tryAttack(folder, mistake) : search(path.join(folder, "runs.qnt"), mistake),
  );
}

async function circles(firstSeed, count) {
  const model = await open(path.join(__dirname, "circle.qnt"));
  const counts = Object.fromEntries(CIRCLE_WITNESSES.map((name) => [name, 0]));
  for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(count); seed++) {
    for (const round of run(model, seed)) {
      const violated = CIRCLE_INVARIANTS.filter((name) => !model.value(name));
      if (violated.length === 0) continue;
      fail(`Seed ${seed} violates ${violated.join(" and ")} in round ${round}: ${JSON.stringify(model.value("current"))}`);
      break;
    }
    model.value("current.events").forEach((name) => counts[name]++);
  }
  report(`${count} runs of a circle, from seed ${firstSeed} on. Runs with each witness:`, counts);
  await expectViolations("circle.qnt", readMistakes("circle-mistakes.txt"), (folder, mistake) =>
    search(path.join(folder, "circle.qnt"), mistake),
  );
}

async function accept(folder) {
  const model = await open(path.join(__dirname, "recorded.qnt"));
  const counts = Object.fromEntries(ACTIONS.map((name) => [name, 0]));
  const files = fs.readdirSync(folder).map((name) => path.join(folder, name));
  for (const file of files) {
    const lines = fs.readFileSync(file, "utf8").trimEnd().split("\n");
    const refused = lines.findIndex((line) => !model.take(line));
    if (refused >= 0) fail(`The model refuses line ${refused + 1} of ${file}: ${lines[refused]}`);
    else if (!model.value("cluster.isSafe()")) fail(`${file} ends in a state that violates an invariant.`);
    for (const name of lines.slice(1).map((line) => line.match(/, (\w+)/)[1])) counts[name] = (counts[name] ?? 0) + 1;
  }
  report(`${files.length} recorded runs. Their actions:`, counts);
}

const [command, ...rest] = process.argv.slice(2);
({ runs, mistakes, accept, circles })[command](...rest);
