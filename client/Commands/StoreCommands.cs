using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The commands of the key-value store: put, get, delete, cas, incr, list.</summary>
internal static class StoreCommands
{
    private const string FromInput = "-";

    public static IEnumerable<Command> Create(CommandContext context)
    {
        Command[] commands =
        [
            Put(context),
            Get(context),
            Delete(context),
            CompareAndSet(context),
            Increment(context),
            List(context),
        ];
        Array.ForEach(commands, command => command.Add(context.Receipt.Option));
        return commands;
    }

    private static Command Put(CommandContext context)
    {
        var key = KeyArgument(context);
        var value = new Argument<string>("value") { Description = "The value. '-' reads it from standard input." };
        var ifVersion = new Option<long?>("--if-version")
        {
            Description = "Only if the entry has this version. 0: only if there is no entry.",
            HelpName = "version",
        };
        var command = new Command("put", "Write an entry.") { key, value, ifVersion };
        context.SetAction(command, (parse, cancelled) =>
            PutAsync(
                context,
                parse,
                parse.GetRequiredValue(key),
                parse.GetRequiredValue(value),
                VersionOf(parse.GetValue(ifVersion)),
                cancelled
            )
        );
        return command;
    }

    private static Command CompareAndSet(CommandContext context)
    {
        var key = KeyArgument(context);
        var version = new Argument<long>("version")
        {
            Description = "The version that the entry must have. 0: it must not exist.",
        };
        var value = new Argument<string>("value") { Description = "The new value. '-' reads it from standard input." };
        var command = new Command("cas", "Write an entry if it has this version.") { key, version, value };
        context.SetAction(command, (parse, cancelled) =>
            PutAsync(
                context,
                parse,
                parse.GetRequiredValue(key),
                parse.GetRequiredValue(value),
                VersionOf(parse.GetRequiredValue(version)),
                cancelled
            )
        );
        return command;
    }

    private static Command Get(CommandContext context)
    {
        var key = KeyArgument(context);
        var raw = new Option<bool>("--raw") { Description = "Write the value's bytes and nothing else." };
        var ordered = OrderedOption();
        var command = new Command("get", "Read an entry.") { key, raw, ordered };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.GetAsync(name, parse.GetValue(ordered), cancelled);
            if (answer.Result.Outcome != KeyValueOutcome.Found)
                return Refuse(context, name, answer);
            context.Seen.SeeKey(name);
            var json = new JsonObject { ["key"] = name };
            AddValue(json, answer.Result.Value.Span);
            json["version"] = answer.Result.Version;
            var result = CommandOutput.Done(
                [$"{name} = {Show(answer.Result.Value.Span)}", DescribeRead(answer)],
                WithRead(json, answer)
            );
            return parse.GetValue(raw) ? result with { Raw = answer.Result.Value } : result;
        });
        return command;
    }

    private static Command Delete(CommandContext context)
    {
        var key = KeyArgument(context);
        var ifVersion = new Option<long?>("--if-version")
        {
            Description = "Only if the entry has this version.",
            HelpName = "version",
        };
        var command = new Command("delete", "Delete an entry.") { key, ifVersion };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.DeleteAsync(name, VersionOf(parse.GetValue(ifVersion)), cancelled);
            return answer.Result.Outcome == KeyValueOutcome.Deleted
                ? CommandOutput.Done(
                    [$"{name} is deleted", Describe(answer)],
                    With(new() { ["key"] = name, ["version"] = answer.Result.Version }, answer)
                )
                : Refuse(context, name, answer);
        });
        return command;
    }

    private static Command Increment(CommandContext context)
    {
        var key = KeyArgument(context);
        var by = new Argument<long>("by")
        {
            Description = "The number to add. A missing entry counts as 0.",
            DefaultValueFactory = static _ => 1,
        };
        var command = new Command("incr", "Add to an entry that is a number.") { key, by };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.IncrementAsync(name, parse.GetRequiredValue(by), cancelled);
            if (answer.Result.Outcome != KeyValueOutcome.Written)
                return Refuse(context, name, answer);
            context.Seen.SeeKey(name);
            var number = long.Parse(
                answer.Result.Value.Span,
                NumberStyles.AllowLeadingSign,
                CultureInfo.InvariantCulture
            );
            return CommandOutput.Done(
                [$"{name} = {number}", Describe(answer)],
                With(
                    new()
                    {
                        ["key"] = name,
                        ["value"] = number,
                        ["version"] = answer.Result.Version,
                    },
                    answer
                )
            );
        });
        return command;
    }

    private static Command List(CommandContext context)
    {
        var prefix = new Argument<string>("prefix")
        {
            Description = "Only keys that start with this.",
            HelpName = "prefix",
            DefaultValueFactory = static _ => "",
        };
        var after = new Option<string?>("--after") { Description = "Only keys after this one.", HelpName = "key" };
        prefix.CompletionSources.Add(_ => context.Seen.Keys);
        after.CompletionSources.Add(_ => context.Seen.Keys);
        var limit = new Option<int>("--limit")
        {
            Description = $"The most entries to list: 1 to {KeyValueStore.MaxRangeItems}.",
            DefaultValueFactory = static _ => 100,
        };
        var ordered = OrderedOption();
        var command = new Command("list", "Read entries in the order of their keys.") { prefix, after, limit, ordered };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.ListAsync(
                parse.GetRequiredValue(prefix),
                parse.GetValue(after),
                parse.GetValue(limit),
                parse.GetValue(ordered),
                cancelled
            );
            if (answer.Result.Outcome != KeyValueOutcome.Range)
                return Refuse(context, "", answer);
            foreach (var item in answer.Result.Items)
                context.Seen.SeeKey(item.Key);
            return CommandOutput.Done(DescribeRange(answer), WithRead(RangeJson(answer.Result), answer));
        });
        return command;
    }

    private static async Task<CommandOutput> PutAsync(
        CommandContext context,
        ParseResult parse,
        string key,
        string value,
        long? ifVersion,
        CancellationToken cancelled
    )
    {
        var bytes = value == FromInput ? await ReadInputAsync(context.Io, cancelled) : Encoding.UTF8.GetBytes(value);
        if (bytes.Length > KeyValueStore.MaxValueBytes)
        {
            throw new UsageException($"The value is too long. {KeyValueStore.MaxValueBytes} bytes are allowed.");
        }

        var store = await context.ConnectToStoreAsync(parse, cancelled);
        var answer = await store.PutAsync(key, bytes, ifVersion, cancelled);
        if (answer.Result.Outcome != KeyValueOutcome.Written)
            return Refuse(context, key, answer);
        context.Seen.SeeKey(key);
        return CommandOutput.Done(
            [$"{key} = {Show(bytes)}", Describe(answer)],
            With(new() { ["key"] = key, ["version"] = answer.Result.Version }, answer)
        );
    }

    private static async Task<byte[]> ReadInputAsync(ConsoleIo io, CancellationToken cancelled)
    {
        var bytes = new byte[KeyValueStore.MaxValueBytes + 1];
        await using var input = io.InputBytes();
        var length = await input.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancelled);
        return bytes[..length]; // one byte more than a value may have is enough to see that there are too many
    }

    /// <summary>Makes the result for an operation that the store did not carry out.</summary>
    private static CommandOutput Refuse(CommandContext context, string key, KeyValueAnswer answer)
    {
        var refusal = KeyValueRefusal.Of(key, answer.Result);
        return refusal.Code == KeyValueRefusal.NotFound
            ? CommandOutput.Error(
                ExitCode.NotFound,
                refusal.Code,
                refusal.Message + Spelling.Question(key, context.Seen.Keys)
            )
            : CommandOutput.Error(ExitCode.Conflict, refusal.Code, refusal.Message, ("version", refusal.Version));
    }

    private static Option<bool> OrderedOption() =>
        new("--ordered") { Description = "Order the read like a write in any case." };

    private static Argument<string> KeyArgument(CommandContext context)
    {
        var key = new Argument<string>("key")
        {
            Description = "1 to 1024 bytes of UTF-8 without control characters.",
            HelpName = "key",
        };
        key.CompletionSources.Add(_ => context.Seen.Keys);
        return key;
    }

    private static long? VersionOf(long? version) =>
        version < 0
            ? throw new UsageException(
                $"{version} is not a version. Versions begin at 1, and 0 means that there must be no entry."
            )
            : version;

    private static string Show(ReadOnlySpan<byte> value) =>
        System.Text.Unicode.Utf8.IsValid(value)
            ? Encoding.UTF8.GetString(value)
            : $"{value.Length} bytes that are not text (--raw writes them)";

    private static void AddValue(JsonObject json, ReadOnlySpan<byte> value)
    {
        if (System.Text.Unicode.Utf8.IsValid(value))
            json["value"] = Encoding.UTF8.GetString(value);
        else
            json["valueBase64"] = Convert.ToBase64String(value);
    }

    /// <summary>Describes how and where the replicas agreed on the answer.</summary>
    private static string Describe(KeyValueAnswer answer)
    {
        var version = answer.Result.Version > 0 ? $"version {answer.Result.Version}, " : "";
        return $"  {version}{Agreement.Describe(answer.View, answer.Sequence, answer.Replicas)}";
    }

    /// <summary>Describes the same for a read, with how it was answered.</summary>
    private static string DescribeRead(KeyValueAnswer answer) =>
        $"{Describe(answer)}, {(answer.Path == AnswerPath.Quorum ? "by quorum read" : "ordered")}";

    private static IEnumerable<string> DescribeRange(KeyValueAnswer answer)
    {
        foreach (var item in answer.Result.Items)
            yield return $"{item.Key} = {Show(item.Value.Span)}  (version {item.Version})";
        if (answer.Result.Items.IsEmpty)
            yield return "There are no such entries.";
        if (answer.Result.Next is { } next)
            yield return $"  more: --after '{next}'";
        yield return DescribeRead(answer);
    }

    private static JsonObject RangeJson(KeyValueResult result)
    {
        var items = new JsonArray();
        foreach (var item in result.Items)
        {
            var json = new JsonObject { ["key"] = item.Key };
            AddValue(json, item.Value.Span);
            json["version"] = item.Version;
            items.Add((JsonNode)json);
        }

        return new() { ["items"] = items, ["next"] = result.Next };
    }

    private static JsonObject WithRead(JsonObject json, KeyValueAnswer answer)
    {
        json["read"] = answer.Path == AnswerPath.Quorum ? "quorum" : "ordered";
        return With(json, answer);
    }

    private static JsonObject With(JsonObject json, KeyValueAnswer answer) =>
        Agreement.AddTo(json, answer.View, answer.Sequence, answer.Replicas);
}
