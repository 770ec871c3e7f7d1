using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An object that was loaded from its bytes, and that a grain may change in place.</summary>
/// <param name="activation">The grain.</param>
/// <param name="codec">The codec of the object's declared type.</param>
internal sealed class TrackedValue(GrainActivation activation, Codec codec)
{
    private ReadOnlyMemory<byte> _clean;
    private ReadOnlyMemory<byte>? _marked;

    public object? Value { get; set; }

    private string What => $"The state of {activation.Path}";

    /// <summary>Sets the value to what these bytes say.</summary>
    public TrackedValue Load(ReadOnlyMemory<byte> json)
    {
        var reads = activation.Transaction.VaryingReads;
        (Value, _clean) = (Read(json), json);
        if (activation.Transaction.OnLoaded(reads))
            Mark(); // a member that a new version has added
        return this;
    }

    /// <summary>Sets the value to a default. That counts as unchanged, unless the next call would get another one.</summary>
    public TrackedValue LoadDefault(Func<object?> create)
    {
        var reads = activation.Transaction.VaryingReads;
        Value = create();
        if (activation.Transaction.OnLoaded(reads))
            Mark();
        else
            Write(new());
        return this;
    }

    /// <summary>Writes the value, which counts as unchanged from then on.</summary>
    public ReadOnlyMemory<byte> Write(ObjectOwners owners) => _clean = ValueWriter.ToBytes(codec, Value, What, owners);

    /// <summary>Writes the value if it differs from what was last loaded or written; otherwise returns null.</summary>
    public ReadOnlyMemory<byte>? WriteIfChanged(ObjectOwners owners)
    {
        var before = _clean;
        return Write(owners).Span.SequenceEqual(before.Span) ? default(ReadOnlyMemory<byte>?) : _clean;
    }

    /// <summary>Notes how the value is before a read-only method runs.</summary>
    public void Mark() => _marked = Snapshot(Value);

    /// <summary>True if the value differs from how it was marked, or else loaded.</summary>
    public bool HasChanged()
    {
        var now = Snapshot(Value).Span;
        // What an older version has stored is written otherwise, although nobody changed it.
        return !now.SequenceEqual((_marked ?? _clean).Span)
            && (_marked is not null || !now.SequenceEqual(Snapshot(Read(_clean)).Span));
    }

    private ReadOnlyMemory<byte> Snapshot(object? value) => ValueWriter.ToBytes(codec, value, What, new());

    private object? Read(ReadOnlyMemory<byte> json) =>
        activation.Transaction.Reader.ReadAll(codec, JsonElement.Parse(json.Span), What);
}
