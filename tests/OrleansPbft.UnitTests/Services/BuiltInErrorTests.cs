using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests;

/// <summary>The built-in services replicate codes, and only the client turns them into sentences.</summary>
public sealed class BuiltInErrorTests
{
    [Fact]
    public void A_sentence_abridges_long_arguments_and_lists_but_the_replicated_bytes_stay_whole()
    {
        var name = "x" + string.Concat(Enumerable.Repeat("\U0001F600", 10_000)) + "x";
        var error = new BuiltInError("setting-unknown", name);

        Assert.InRange(error.ToString().Length, 200, 300);
        Assert.EndsWith("x' is not a setting of this cluster.", error.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain(Rune.ReplacementChar, error.ToString().EnumerateRunes());
        Assert.InRange(BuiltInError.Join(Enumerable.Repeat(error, 100)).ToString().Length, 3000, 5000);
        Assert.EndsWith(name, Encoding.UTF8.GetString(error.Bytes), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_code_is_used()
    {
        var source = string.Concat(
            new[]
            {
                "OrleansPbft.Core",
                "OrleansPbft.Services",
                "OrleansPbft.GrainStore",
                "OrleansPbft.ReplicatedGrains",
            }
                .SelectMany(static name => Repository.FilesBelow(Path.Combine(Repository.Root, "src", name), "*.cs"))
                .Select(static file => File.ReadAllText(file))
        );

        foreach (var code in BuiltInErrorTexts.ByCode.Keys)
            Assert.True(source.Contains($"\"{code}\"", StringComparison.Ordinal), code);
    }

    [Fact]
    public void A_rejection_is_replicated_as_a_code_and_shown_as_a_sentence()
    {
        const string Sentence = "The key has 1500 bytes; the limit is 1024.";
        var operation = KeyValueOperation.Get(new string('k', 1500));
        var runner = new OperationRunner(new() { Cluster = new(4) }, [new KeyValueStore()], static (_, _, _) => { });

        runner.Begin(operations: 1);
        runner.Run(operation, new(new(1), new(1), new(1), 0, 0, FormatVersions.Newest), isRead: false);

        Assert.True(OperationResults.TryRead(runner.End(out _), out var results));
        var result = results[0];
        Assert.Equal("\u00FFkey-too-long\u00FE1500\u00FE1024", Encoding.Latin1.GetString(result.Data.Span));
        Assert.Equal(Sentence, MessageOf(result));
        Assert.Equal($"Rejected: {Sentence}", result.ToString());
        Assert.Equal($"rejected: \"{Sentence}\"", new LedgerCall(nameof(KeyValueStore), operation, result).ResultText);
    }

    [Fact]
    public void An_unknown_code_is_shown_with_its_arguments() =>
        Assert.Equal(
            "The replicas gave the error of-tomorrow(a, 2), which this release does not know.",
            MessageOf(new(ExecutionStatus.Rejected, new BuiltInError("of-tomorrow", "a", 2).Bytes))
        );

    [Fact]
    public void An_error_that_the_ledger_has_cut_is_shown() =>
        Assert.Equal(
            "The key has 1500 bytes; the limit is ....",
            BuiltInError.Describe(new BuiltInError("key-too-long", 1500, 1024).Bytes.AsSpan(..^5))
        );

    [Fact]
    public void The_message_of_a_grain_cannot_pose_as_a_code()
    {
        const string Message = "\u00FFkey-empty";

        var result = OperationRunner.ResultOf(new OperationRejectedException(Message), new() { Cluster = new(4) });

        Assert.Equal(Message, MessageOf(result));
    }

    private static string MessageOf(OperationResult result) =>
        Assert.Throws<PbftOperationException>(() => _ = PbftOperationException.ThrowUnlessDone(result)).Message;
}
