using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes the readers of the stored form with a grain's record. A value must be refused with a reason, or be written
/// with bytes that survive another reading, a copy, and an export with its import.
/// </summary>
internal sealed class ValueTarget : ITarget
{
    private readonly GrainClasses _classes = new([typeof(Sink)], new ServiceCollection().BuildServiceProvider());
    private readonly Codec _codec = Codecs.For(typeof(Stored).Assembly).Of<Stored>();

    public AllocationLimit Limit => new(Fixed: 256 << 10, PerByte: 1024);

    public IEnumerable<string> Tokens => ["$type", "#0:", "NaN", "e999"];

    public IEnumerable<byte[]> Seeds() =>
        GrainTarget
            .Calls.Split('\n')
            .Select(static call => call.Split(' ', 2))
            .Where(static call => call is [_, ['{', ..]])
            .Select(static call => $$$"""{"a/":[1,2,0],"state":{"{{{call[0].ToLowerInvariant()}}}":{{{call[1]}}}}}""")
            .Select(static json => StoredForm.FromJson(Encoding.UTF8.GetBytes(json)));

    public TestCase Prepare(byte[] input) =>
        new(input.Length, () => Run(input, ValueUse.State) | Run(input, ValueUse.Message));

    private bool Run(byte[] input, ValueUse use)
    {
        if (StoredForm.TryToJson(input, dropsLabels: use == ValueUse.Message) is { } json)
            Assert.Equal(json, StoredForm.ToJson(StoredForm.FromJson(json)));
        using var transaction = new GrainTransaction(
            _classes,
            new(new()),
            new(FormatVersions.Newest),
            operation: null,
            caller: null,
            new()
        );
        var reader = transaction.Reader;
        byte[] bytes;
        try
        {
            var record = new GrainRecord(input);
            if (record.Find("a/") is { } header)
                CollectionHeader.Parse(header);
            bytes = Write(reader.ReadStored(_codec, record.Find("state") ?? default, use, "It"));
        }
        catch (OperationRejectedException)
        {
            return false;
        }

        Assert.Equal(bytes, Write(reader.Copy(_codec, reader.ReadStored(_codec, bytes, use, "It"), "It")));
        Assert.Equal(bytes, StoredForm.FromExport(StoredForm.TryToExport(bytes)));
        return true;

        byte[] Write(object? value) => ValueWriter.Encode(_codec, value, use, "It");
    }
}
