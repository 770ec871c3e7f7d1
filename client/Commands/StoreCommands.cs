using System.Text.Unicode;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The commands of the key-value store.</summary>
internal static class StoreCommands
{
    public static Command[] Create(CommandContext context)
    {
        Command[] commands = [Put(context), Get(context), Delete(context), Increment(context), List(context)];
        foreach (var command in commands)
            command.Add(context.Receipt.Option);
        return commands;
    }

    private static Command Put(CommandContext context)
    {
        var command = new Command("put", "Write an entry.");
        var key = AddKey(command, context);
        var value = command.AddArgument<string>("value", "The value. '-' reads it from standard input.");
        var ifVersion = command.AddOption<long?>(
            "--if-version",
            "version",
            "Only if the entry has this version. 0: only if there is no entry."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (name, version) = (parse.GetRequiredValue(key), RequireVersion(parse.GetValue(ifVersion)));
            var bytes = await ReadValueAsync(parse.GetRequiredValue(value), context.Io, cancelled);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.PutAsync(name, bytes, version, cancelled);
            if (answer.Result.Status != KeyValueStatus.Written)
                return Refusal(context, name, answer);
            context.Seen.SeeKey(name);
            return Written($"{name} = {Show(bytes)}", new { key = name }, answer);
        });
    }

    private static Command Get(CommandContext context)
    {
        var command = new Command("get", "Read an entry.");
        var key = AddKey(command, context);
        var raw = command.AddFlag("--raw", "Write the value's bytes and nothing else.");
        var ordered = AddOrdered(command);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.GetAsync(name, parse.GetValue(ordered), cancelled);
            if (answer.Result.Status != KeyValueStatus.Found)
                return Refusal(context, name, answer);
            context.Seen.SeeKey(name);
            var value = answer.Result.Value;
            var output = Read([$"{name} = {Show(value.Span)}"], Entry.Of(name, value, answer.Result.Version), answer);
            return parse.GetValue(raw) ? output with { Raw = value } : output;
        });
    }

    private static Command Delete(CommandContext context)
    {
        var command = new Command("delete", "Delete an entry.");
        var key = AddKey(command, context);
        var ifVersion = command.AddOption<long?>("--if-version", "version", "Only if the entry has this version.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.DeleteAsync(name, RequireVersion(parse.GetValue(ifVersion)), cancelled);
            return answer.Result.Status == KeyValueStatus.Deleted
                ? Written($"{name} is deleted", new { key = name }, answer)
                : Refusal(context, name, answer);
        });
    }

    private static Command Increment(CommandContext context)
    {
        var command = new Command("incr", "Add to an entry that is a number.");
        var key = AddKey(command, context);
        var by = command.AddArgument("by", "The number to add. A missing entry counts as 0.", 1L);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var name = parse.GetRequiredValue(key);
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.IncrementAsync(name, parse.GetRequiredValue(by), cancelled);
            if (answer.Result.Status != KeyValueStatus.Written)
                return Refusal(context, name, answer);
            context.Seen.SeeKey(name);
            var value = long.Parse(answer.Result.Value.Span, CultureInfo.InvariantCulture);
            return Written($"{name} = {value}", new { key = name, value }, answer);
        });
    }

    private static Command List(CommandContext context)
    {
        var command = new Command("list", "Read entries in the order of their keys.");
        var prefix = command.AddArgument("prefix", "Only keys that start with this.", "");
        var after = command.AddOption<string?>("--after", "key", "Only keys after this one.");
        var limit = command.AddOption("--limit", "number", $"1 to {KeyValueStore.MaxRangeItems} entries.", 100);
        var ordered = AddOrdered(command);
        prefix.CompletionSources.Add(_ => context.Seen.Keys);
        after.CompletionSources.Add(_ => context.Seen.Keys);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var store = await context.ConnectToStoreAsync(parse, cancelled);
            var answer = await store.ListAsync(
                parse.GetRequiredValue(prefix),
                parse.GetValue(after),
                parse.GetValue(limit),
                parse.GetValue(ordered),
                cancelled
            );
            var range = answer.Result;
            if (range.Status != KeyValueStatus.Range)
                return Refusal(context, "", answer);
            foreach (var item in range.Items)
                context.Seen.SeeKey(item.Key);
            var lines = range
                .Items.Select(static item => $"{item.Key} = {Show(item.Value.Span)}  (version {item.Version})")
                .DefaultIfEmpty("There are no such entries.");
            if (range.Next is not null)
                lines = lines.Append($"  more: {ShellWord.OfCursor(range.Next)}");
            var items = range.Items.Select(static item => Entry.Of(item.Key, item.Value, item.Version));
            return Read(lines, new { items, range.Next }, answer);
        });
    }

    private static Argument<string> AddKey(Command command, CommandContext context)
    {
        var key = command.AddArgument<string>("key", "1 to 1024 bytes of UTF-8 without control characters.");
        key.CompletionSources.Add(_ => context.Seen.Keys);
        return key;
    }

    private static Option<bool> AddOrdered(Command command) =>
        command.AddFlag("--ordered", "Order the read like a write in any case.");

    private static long? RequireVersion(long? version) =>
        version < 0
            ? throw new UsageException(
                $"{version} is not a version. Versions begin at 1, and 0 means that there must be no entry."
            )
            : version;

    private static async Task<byte[]> ReadValueAsync(string argument, ConsoleIo io, CancellationToken cancelled)
    {
        var bytes = Encoding.UTF8.GetBytes(argument);
        if (argument == "-")
        {
            bytes = new byte[KeyValueStore.MaxValueBytes + 1]; // the extra byte detects an oversized value
            await using var input = io.InputBytes();
            bytes = bytes[..await input.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancelled)];
        }

        return bytes.Length <= KeyValueStore.MaxValueBytes
            ? bytes
            : throw new UsageException($"The value is too long. {KeyValueStore.MaxValueBytes} bytes are allowed.");
    }

    private static CommandOutput Refusal(CommandContext context, string key, KeyValueAnswer answer)
    {
        var refusal = KeyValueRefusal.Of(key, answer.Result);
        if (refusal.Code != KeyValueRefusal.NotFound)
            return CommandOutput.Error(ExitCode.Conflict, refusal.Code, refusal.Message, new { refusal.Version });
        var suggestion = Spelling.Question(key, context.Seen.Keys);
        return CommandOutput.Error(ExitCode.NotFound, refusal.Code, refusal.Message + suggestion);
    }

    private static CommandOutput Written(string line, object json, KeyValueAnswer answer) =>
        CommandOutput.Done([line, FooterOf(answer)], json, new { answer.Result.Version }, QuorumOf(answer));

    private static CommandOutput Read(IEnumerable<string> lines, object json, KeyValueAnswer answer)
    {
        var (how, read) = answer.Path == AnswerPath.Quorum ? ("by quorum read", "quorum") : ("ordered", "ordered");
        return CommandOutput.Done([.. lines, $"{FooterOf(answer)}, {how}"], json, new { read }, QuorumOf(answer));
    }

    private static string FooterOf(KeyValueAnswer answer) =>
        answer.Result.Version > 0 ? $"  version {answer.Result.Version}, {QuorumOf(answer)}" : $"  {QuorumOf(answer)}";

    private static ReplyQuorum QuorumOf(KeyValueAnswer answer) => new(answer.View, answer.Sequence, answer.Replicas);

    private static string Show(ReadOnlySpan<byte> value) =>
        Utf8.IsValid(value)
            ? Encoding.UTF8.GetString(value)
            : $"{value.Length} bytes that are not text (--raw writes them)";

    /// <summary>An entry in JSON. Its value is text if it is valid UTF-8, and Base64 otherwise.</summary>
    private sealed record Entry(
        string Key,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Value,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] byte[]? ValueBase64,
        long Version
    )
    {
        public static Entry Of(string key, ReadOnlyMemory<byte> value, long version) =>
            Utf8.IsValid(value.Span)
                ? new(key, Encoding.UTF8.GetString(value.Span), null, version)
                : new(key, null, value.ToArray(), version);
    }
}
