using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// docs/reference/journal-format.md shows exactly the bytes that are written, and these bytes are read as the page
/// says.
/// </summary>
public sealed class FormatPageTests
{
    private static readonly string[] Page = File.ReadAllLines(FindPage());

    /// <summary>
    /// The example on the page: an own proposal that is prepared and committed, a view that is left, then a state.
    /// </summary>
    private static readonly Lazy<SimulatedStorage> Example = new(static () =>
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options() with { DrawNonce = Counted(0x1122334455667788) }).Journal;
        var cluster = new JournalingCluster(replicas: 1, checkpointInterval: 1, logWindow: 4).Start();
        cluster.Submit(Make.Ping());
        foreach (var record in cluster.Records[0])
            journal.AppendWithState(record);
        journal.Flush();
        journal.Append(Make.Left(1, cluster.Records[0]));
        journal.Flush();
        return storage;
    });

    [Fact]
    public void The_documented_example_matches_the_bytes_that_are_written()
    {
        var written = Dump(Example.Value.Contents("0000000001.segment"));
        var stored = Example.Value.CreateEngine().TakeSnapshot();
        string[] rows =
        [
            .. Enumerable
                .Range(0, 256)
                .SelectMany(space =>
                    stored
                        .Scan((byte)space, KeyRange.All)
                        .Select(row =>
                            $"{space:x2} {Convert.ToHexStringLower(row.KeySpan)} {row.Version} {row.Value.Length}"
                        )
                ),
        ];

        Assert.True(
            written.SequenceEqual(Block("0000000001.segment")) && rows.SequenceEqual(Block("rows")),
            string.Join('\n', [.. written, .. rows])
        );
    }

    [Fact]
    public void The_documented_example_is_read_as_described()
    {
        var storage = new SimulatedStorage();
        storage.Create("0000000001.segment").Write(0, Parse(Block("0000000001.segment"), length: 8192));
        Example.Value.CreateEngine().CopyTo(storage);
        var inspector = new JournalInspector(storage);
        var report = inspector.Inspect();
        var lines = inspector
            .Records()
            .Select(static record =>
                string.Create(
                        CultureInfo.InvariantCulture,
                        $"{record.Number} at {record.Offset}: {record.Kind} {record.View} {record.Sequence} d:{record.Digest} {record.Detail}"
                    )
                    .TrimEnd()
            );

        Assert.Equal((JournalHealth.Sound, null), (report.Health, report.Problem));
        Assert.True(lines.SequenceEqual(Block("records")), string.Join('\n', lines));
        Assert.Equal(
            // The state covers the other records.
            [JournalRecordKind.StableState, JournalRecordKind.Certificate, JournalRecordKind.ViewLeft],
            Disk.Open(storage).Records.Select(static record => record.Kind)
        );
    }

    [Fact]
    public void The_checksum_is_the_standard_CRC_32C()
    {
        Assert.Equal(0xE3069283, Crc32C.Of("123456789"u8)); // the check value of the CRC catalogues
        Assert.Equal(0x8A9136AAu, Crc32C.Of(new byte[32])); // RFC 3720, B.4
    }

    [Fact]
    public void Every_kind_of_record_is_documented()
    {
        var page = string.Join('\n', Page);
        foreach (
            var kind in Enum.GetNames<JournalRecordKind>()
                .Where(static name => name != nameof(JournalRecordKind.None))
                .Concat(["Snapshot", "Mark", "Seal"])
        )
        {
            Assert.Contains($"| {kind} |", page, StringComparison.Ordinal);
        }
    }

    private static Func<ulong> Counted(ulong first) => () => first++;

    /// <summary>Lines of 32 bytes with their offsets. Lines of zeroes are left out.</summary>
    private static List<string> Dump(byte[] bytes)
    {
        var lines = new List<string>();
        for (var at = 0; at < bytes.Length; at += 32)
        {
            var line = bytes.AsSpan(at, Math.Min(32, bytes.Length - at));
            if (line.ContainsAnyExcept((byte)0))
                lines.Add($"{at:x4}: {Convert.ToHexStringLower(line)}");
        }

        return lines;
    }

    private static byte[] Parse(IEnumerable<string> lines, int length)
    {
        var bytes = new byte[length];
        foreach (var line in lines)
            Convert
                .FromHexString(line[6..])
                .CopyTo(bytes, int.Parse(line[..4], NumberStyles.HexNumber, CultureInfo.InvariantCulture));
        return bytes;
    }

    private static List<string> Block(string name)
    {
        var from = Array.IndexOf(Page, $"```{name}");
        Assert.True(from >= 0, $"The page has no {name}.");
        return [.. Page.Skip(from + 1).TakeWhile(static line => line != "```")];
    }

    private static string FindPage()
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(directory.FullName, "OrleansPbft.sln")))
        {
            directory = directory.Parent
                ?? throw new InvalidOperationException("The tests run outside the repository.");
        }

        return Path.Combine(directory.FullName, "docs", "reference", "journal-format.md");
    }
}
