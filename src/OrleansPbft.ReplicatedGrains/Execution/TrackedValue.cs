namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// An object, such as a state or a collection element, that was deserialized for a grain call. The grain may change the
/// object in place, so changes are detected by serializing the object again and comparing the bytes.
/// </summary>
/// <param name="member">For a state, its name in the grain's record; null for an element of a collection.</param>
internal sealed class TrackedValue(GrainActivation activation, Codec codec, string? member = null)
{
    private ValueSnapshot? _marked;
    private bool _wasWritten;

    public object? Value { get; set; }

    /// <summary>The bytes that were last loaded or written.</summary>
    public ReadOnlyMemory<byte> Clean { get; private set; }

    /// <summary>A grain can assign another value to a state, but can change an element only in place.</summary>
    private bool CanChange => member is not null || codec.CanChange;

    private ValueName What => activation.StateName;

    /// <param name="row">For an element that the call will write back, the key of its row.</param>
    public TrackedValue Load(ReadOnlyMemory<byte> bytes, string? row = null)
    {
        var reads = activation.Transaction.EnvironmentReads;
        Value =
            member is null ? Read(bytes)
            : activation.IsReading ? activation.ReadState(member, codec, bytes, out _marked)
            : activation.ReadState(member, codec, bytes);
        Clean = bytes;
        if ((member ?? row) is { } key)
            activation.GetComponent<IReadRecorder>()?.OnRead(key, codec, bytes, Value);
        // A property that the stored value lacks may have been initialized from the clock or from random values. Take a
        // snapshot then, so that a read-only method is not blamed for that difference.
        if (activation.Transaction.OnLoaded(reads))
            Mark();
        else if (activation.IsReading && CanChange)
            _marked ??= ValueSnapshot.TryCopy(codec, Value);
        return this;
    }

    /// <summary>
    /// Initializes a value that has never been written. The value counts as unchanged, unless creating it used the time
    /// or random values. Such a value must be stored, because the next call would create a different default.
    /// </summary>
    public TrackedValue LoadDefault(Func<object?> create)
    {
        var reads = activation.Transaction.EnvironmentReads;
        Value = create();
        if (activation.Transaction.OnLoaded(reads))
            Mark();
        else
            Write(new());
        return this;
    }

    /// <summary>Serializes the value, which counts as unchanged from then on.</summary>
    public ReadOnlyMemory<byte> Write(ObjectOwners owners)
    {
        Clean = member is null
            ? ValueWriter.Encode(codec, Value, ValueUse.State, What, owners)
            : activation.WriteState(member, codec, Value, owners);
        _wasWritten = true;
        return Clean;
    }

    /// <summary>
    /// Serializes the value, and returns the bytes if they differ from what was last loaded or written; otherwise
    /// returns null.
    /// </summary>
    public ReadOnlyMemory<byte>? WriteIfChanged(ObjectOwners owners)
    {
        // A loaded value is encoded in any case, because an earlier version may have stored it in another form.
        if (_wasWritten && !CanChange)
            return default;
        var before = Clean;
        return Write(owners).Span.SequenceEqual(before.Span) ? default(ReadOnlyMemory<byte>?) : Clean;
    }

    /// <summary>
    /// Takes a snapshot before a read-only method runs, so that <see cref="HasChanged"/> can detect a forbidden change.
    /// </summary>
    public void Mark() => _marked = CanChange ? ValueSnapshot.Take(codec, Value, What) : null;

    /// <summary>
    /// True if the value differs from the snapshot of <see cref="Mark"/> or, if there is no snapshot, from the bytes
    /// last loaded or written.
    /// </summary>
    public bool HasChanged()
    {
        if (!CanChange)
            return false;
        if (_marked is { } snapshot)
            return !snapshot.Matches(Value, What);
        var now = Encode(Value).AsSpan();
        // An older version may have serialized the same value differently. So the stored bytes are deserialized and
        // serialized again before a difference counts.
        return !now.SequenceEqual(Clean.Span) && !now.SequenceEqual(Encode(Read(Clean)));
    }

    private byte[] Encode(object? value) => ValueWriter.Encode(codec, value, ValueUse.State, What);

    private object? Read(ReadOnlyMemory<byte> bytes) =>
        activation.Transaction.Reader.ReadStored(codec, bytes, ValueUse.State, What);
}
