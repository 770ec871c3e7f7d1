using System.Diagnostics;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>Software that is not ours accepts receipts, and refuses changed ones.</summary>
/// <remarks>Both verifiers take the files RECEIPT and KEYS, and the number QUORUM.</remarks>
public sealed partial class OutsideVerifierTests : IDisposable
{
    private const string GoPath = "/usr/share/gocode";

    private static readonly ClusterFile Founded = Found();
    private static readonly ClusterFile Replaced = Founded.Then(Founded.Current.ToMembers("a", "b", "c", "e"));

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-verifier-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_documented_recipe_for_openssl_accepts_receipts_and_refuses_changed_ones()
    {
        Requires.Unix("a shell script");
        Requires.Program("bash");
        Requires.Program("openssl");
        var page = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, "docs/reference/ledger-format.md"),
            Cancelled
        );
        var recipe = Recipe().Match(page);
        Assert.True(recipe.Success, "The page has no recipe.");
        await WriteAsync("verify-receipt", recipe.Groups["script"].Value);

        await CheckAsync(["bash", "verify-receipt"], proofs: [(0, 1), (4, 7), (256, 300)]);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_Go_packages_note_and_tlog_accept_receipts_and_refuse_changed_receipts()
    {
        Requires.Program("go", package: "golang-go");
        if (!Directory.Exists($"{GoPath}/src/golang.org/x/mod/sumdb"))
            Requires.Missing("go", "Go also needs Debian's package golang-golang-x-mod-dev.");
        var source = Path.Combine(Repository.Root, "tests/OrleansPbft.UnitTests/Services/Ledger/verify-receipt.go");
        var program = Path.Combine(_folder.FullName, "verify-receipt");
        Assert.Equal(
            (0, ""),
            await RunAsync("env", "GO111MODULE=off", $"GOPATH={GoPath}", "go", "build", "-o", program, source)
        );
        int[] places = [0, 1, 2, 3, 4, 5, 6, 7, 8, 100, 255, 256, 257, 511, 512, 513, 599];

        await CheckAsync(
            [program],
            [.. from last in places from index in places where index <= last select (index, last + 1)]
        );
    }

    /// <summary>The first block of bash in the section.</summary>
    [GeneratedRegex(
        "\n## Verify with openssl\n(?:(?!\n## ).)*?\n```bash\n(?<script>.*?\n)```",
        RegexOptions.Singleline
    )]
    private static partial Regex Recipe();

    private async Task CheckAsync(string[] verifier, (int Index, int Size)[] proofs)
    {
        await using var cluster = new ReceiptCluster(Replaced);
        var ledger = cluster.Ledger.Fill(600);
        var (genuine, other) = (await cluster.GetReceiptAsync(5), ledger.ReceiptOf(Replaced, 6));
        var keys = Replaced.Current.Membership.Replicas.Select(static key =>
            LedgerCheckpoint.FormatVerifierKey(Replaced.Id, key)
        );
        await WriteAsync("keys", string.Join('\n', keys) + '\n');

        await ExpectAsync(0, "key 5", genuine);
        await ExpectAsync(0, "without its call", genuine.WithBody(default));
        foreach (var (index, size) in proofs)
            await ExpectAsync(0, $"entry {index} of {size} ", ledger.ReceiptOf(Replaced, index, size));

        await ExpectAsync(1, "call or result", genuine.WithBody(other.Body));
        await ExpectAsync(
            1,
            "not in the log",
            new(5, genuine.Leaf with { Client = Stranger }, genuine.Body, genuine.Path, genuine.Checkpoint)
        );
        await ExpectAsync(1, "not in the log", new(3, genuine.Leaf, genuine.Body, genuine.Path, genuine.Checkpoint));
        await ExpectAsync(
            1,
            "not in the log",
            new(5, genuine.Leaf, genuine.Body, [.. genuine.Path, genuine.Path[0]], genuine.Checkpoint)
        );
        var resigned = other.Checkpoint.Note with { Signatures = genuine.Checkpoint.Note.Signatures };
        await ExpectAsync(1, "signature", new(6, other.Leaf, other.Body, other.Path, new(resigned, [])));
        await ExpectAsync(1, "only 2 ", ledger.ReceiptOf(Replaced, 5, signers: [0, 1, 1]));
        await ExpectAsync(1, "only 2 ", ledger.ReceiptOf(Founded, 5, signers: [1, 2, 3])); // d was removed
        await ExpectAsync(1, "signature", ledger.ReceiptOf(Found(ledgerMiB: 65), 5)); // another log, same keys

        async Task ExpectAsync(int exitCode, string words, Receipt receipt)
        {
            await WriteAsync("receipt", receipt.ToString());
            var (actual, output) = await RunAsync([.. verifier, "receipt", "keys", "3"]);
            Assert.True(
                actual == exitCode && output.Contains(words, StringComparison.Ordinal),
                $"{words}: {actual}, {output}"
            );
        }
    }

    private Task WriteAsync(string name, string text) =>
        File.WriteAllTextAsync(Path.Combine(_folder.FullName, name), text, Cancelled);

    private async Task<(int ExitCode, string Output)> RunAsync(params string[] command)
    {
        using var process = Process.Start(
            new ProcessStartInfo(command[0], command[1..])
            {
                WorkingDirectory = _folder.FullName,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        try
        {
            var output = await Task.WhenAll(
                    process.StandardOutput.ReadToEndAsync(Cancelled),
                    process.StandardError.ReadToEndAsync(Cancelled)
                )
                .InTime();
            await process.WaitForExitAsync(Cancelled).InTime();
            return (process.ExitCode, string.Concat(output));
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }
    }
}
