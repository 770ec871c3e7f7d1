namespace OrleansPbft.Core.Tests;

/// <summary>The record of known incarnations reads as it was written, and nothing else reads.</summary>
public sealed class KnownIncarnationsTests
{
    private static readonly KnownIncarnations Incarnations = new(
        77,
        IncarnationStage.Returned,
        [0, 5, long.MaxValue, 0]
    );

    [Fact]
    public void The_record_reads_as_it_was_written()
    {
        var read = KnownIncarnations.Read(Written(Incarnations));

        Assert.NotNull(read);
        Assert.Equal((77, IncarnationStage.Returned), (read.Own, read.Stage));
        Assert.Equal(Incarnations.Known, read.Known);
        Assert.Equal("incarnation 77, Returned, 2 others known", read.ToString());
        Assert.Empty(KnownIncarnations.Read(Written(new(0, IncarnationStage.Unrecorded, [])))!.Known);
        Assert.Equal(
            64,
            KnownIncarnations.Read(Written(new(1, IncarnationStage.Recovering, [.. new long[64]])))!.Known.Length
        );
    }

    [Fact]
    public void An_invalid_record_is_refused()
    {
        var bytes = Written(Incarnations);
        for (var length = 0; length < bytes.Length; length++)
        {
            if ((length - 1) % 8 != 0 || length < 9)
                Assert.Null(KnownIncarnations.Read(bytes.AsMemory(0, length)));
        }

        Assert.Null(KnownIncarnations.Read(With(0, 4))); // no such stage
        Assert.Null(KnownIncarnations.Read(With(8, 0x80))); // a negative incarnation
        Assert.Null(KnownIncarnations.Read(With(16, 0x80)));
        Assert.Null(KnownIncarnations.Read(Written(new(1, IncarnationStage.Recovering, [.. new long[65]]))));

        byte[] With(int at, byte value)
        {
            byte[] changed = [.. bytes];
            changed[at] = value;
            return changed;
        }
    }

    private static byte[] Written(KnownIncarnations incarnations)
    {
        var bytes = new byte[incarnations.EncodedBytes];
        var writer = new WireWriter(bytes);
        incarnations.Write(ref writer);
        Assert.Equal(bytes.Length, writer.Position);
        return bytes;
    }
}
