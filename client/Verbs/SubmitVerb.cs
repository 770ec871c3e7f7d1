using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Verbs;

/// <summary>submit: submits an operation to any replicated service, as JSON or as bytes.</summary>
internal static class SubmitVerb
{
    public static Command Create(VerbContext context)
    {
        var operation = new Argument<string?>("operation")
        {
            Description = "A command as JSON, or an operation as base64.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var file = new Option<FileInfo?>("--file") { Description = "Read the operation's bytes from a file instead." };
        var service = new Option<string?>("--service")
        {
            Description = "The service. By default the cluster's first.",
            HelpName = "name",
        };
        var raw = new Option<bool>("--raw") { Description = "Write the result's bytes and nothing else." };
        var verb = new Command("submit", "Execute one operation of any service.")
        {
            operation,
            service,
            file,
            raw,
            context.Receipt.Option,
        };
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var bytes = await ReadAsync(parse.GetValue(operation), parse.GetValue(file), cancelled);
            var client = await context.ConnectAsync(parse, cancelled);
            var outcome = await context
                .Receipt.Track(parse.GetValue(service) is { } name ? Find(client, name) : client, parse)
                .SubmitAsync([bytes], cancelled);
            var data = PbftOperationException.ThrowUnlessDone(outcome.Results[0]);
            var isJson = parse.GetValue(operation) is { } text && IsJson(text);
            var shown = isJson ? Encoding.UTF8.GetString(data.Span) : Convert.ToBase64String(data.Span);
            var json = Agreement.AddTo(
                new JsonObject { ["result"] = isJson ? JsonNode.Parse(data.Span) : shown },
                outcome.View,
                outcome.Sequence,
                outcome.Replicas
            );
            var how = $"  {Agreement.Describe(outcome.View, outcome.Sequence, outcome.Replicas)}";
            var result = VerbResult.Done([shown, how], json);
            return parse.GetValue(raw) ? result with { Raw = data } : result;
        });
        return verb;
    }

    private static async Task<byte[]> ReadAsync(string? base64, FileInfo? file, CancellationToken cancelled)
    {
        if (base64 is null == file is null)
            throw new UsageException("Give either the operation, as JSON or base64, or --file.");
        if (file is not null)
            return await File.ReadAllBytesAsync(file.FullName, cancelled);
        if (IsJson(base64!))
            return Encoding.UTF8.GetBytes(base64!);
        var bytes = new byte[base64!.Length];
        return Convert.TryFromBase64String(base64, bytes, out var length)
            ? bytes[..length]
            : throw new UsageException("The operation is neither JSON nor base64.");
    }

    /// <summary>True for an object, a list or a text in JSON. None of them is valid base64.</summary>
    private static bool IsJson(string text) => text.TrimStart() is ['{' or '[' or '"', ..];

    private static IPbftClient Find(PbftClient client, string service) =>
        client.Cluster.Services.Contains(service)
            ? client.For(service)
            : throw new UsageException(
                $"There is no service '{service}' here, but {string.Join(" and ", client.Cluster.Services)}."
            );
}
