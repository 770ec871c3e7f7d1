using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Text.Unicode;
using SerializerFoundation.CodeAnalysis;

namespace OrleansPbft.GrainStore;

/// <summary>Whether a stored record must have a member.</summary>
internal enum Presence
{
    Required,

    /// <summary>Rows of an earlier release or of an import may lack it. It is then null or zero.</summary>
    Optional,

    /// <summary>
    /// A later FormatVersion has added it. It is left out while it is null, so the rows of the earlier version keep their
    /// bytes. In an array, all later members must be null for that too.
    /// </summary>
    Added,
}

/// <summary>Writes or reads one stored record. The input may be damaged, and a map's members may have any order.</summary>
/// <remarks>
/// Each <c>Of</c> stands for the next member. It writes and returns the given value, or ignores that and returns the stored
/// one. So a record lists its members once for both directions, and they cannot disagree.
/// </remarks>
[NonCopyable]
[SuppressMessage("Design", "CA1001", Justification = "A reader of a span has nothing to dispose.")]
internal ref struct RecordCodec
{
    private const int MaxMembers = 64; // the bits of Level.Found

    public ReadOnlySpanReadBuffer Reader;

    private readonly MessagePackBuffer? _buffer;
    private readonly ReadOnlySpan<byte> _input;
    private Level _level;
    private List<string>? _names; // collects them for an error

    public RecordCodec(MessagePackBuffer output) => _buffer = output;

    public RecordCodec(ReadOnlyMemory<byte> input)
    {
        _input = input.Span;
        Reader = new(_input);
    }

    public readonly bool IsWriting => _buffer is not null;

    public readonly ref MessagePackBuffer.Output Writer => ref _buffer!.Bytes;

    public static string ToText(ReadOnlySpan<byte> utf8) =>
        Ascii.IsValid(utf8) ? Encoding.Latin1.GetString(utf8) // only widens the bytes
        : Utf8.IsValid(utf8) ? Encoding.UTF8.GetString(utf8)
        : throw new CodecException("is not valid Unicode.");

    public long Of(ReadOnlySpan<byte> name, long? value, Presence presence = default) =>
        Of(name, value, Formats.Int64, presence);

    public int Of(ReadOnlySpan<byte> name, int? value, Presence presence = default) =>
        Of(name, value, Formats.Int32, presence);

    public bool Of(ReadOnlySpan<byte> name, bool? value, Presence presence = default) =>
        Of(name, value, Formats.Boolean, presence);

    public string Of(ReadOnlySpan<byte> name, string? value, Presence presence = default) =>
        Of(name, value, Formats.Text, presence);

    public string[] Of(ReadOnlySpan<byte> name, string[]? value) => Of(name, value, Formats.Texts);

    public Payload Of(ReadOnlySpan<byte> name, Payload? value) => Of(name, value, Payload.Format);

    public T Of<T>(ReadOnlySpan<byte> name, T? value, Presence presence = default)
        where T : class, IStoredRecord<T> => Of(name, value, Formats.Of<T>(), presence);

    public T[] Of<T>(ReadOnlySpan<byte> name, T[]? value)
        where T : IStoredRecord<T> => Of(name, value, Formats.ArrayOf<T>());

    public T Of<T>(ReadOnlySpan<byte> name, T? value, RecordFormat<T> format, Presence presence = default)
        where T : struct => Of(name, value.GetValueOrDefault(), format, presence);

    public T Of<T>(ReadOnlySpan<byte> name, T? value, RecordFormat<T> format, Presence presence = default)
    {
        var isStored = IsWriting
            ? TryBegin(name, isOmitted: presence == Presence.Added && value is null)
            : TryFind(name);
        if (!isStored)
        {
            _level.Lacking ??= presence == Presence.Required ? ToText(name) : null;
            _names?.Add(ToText(name));
            return default!;
        }

        try
        {
            return format.Map(ref this, value);
        }
        catch (CodecException problem) when (problem.Prepend($".{ToText(name)}"))
        {
            throw;
        }
    }

    /// <summary>Skips the members with which the arrays of an earlier release end.</summary>
    public void SkipRemoved(int members)
    {
        for (; !IsWriting && members > 0 && _level.Next < _level.Count; members--, _level.Next++)
            Reader.Skip();
    }

    /// <summary>Writes or reads the members of a record, as a map or as an array.</summary>
    public T MapMembers<T>(T? record, bool isMap, Members<T> members)
    {
        var outer = _level;
        _level = new() { IsMap = isMap };
        if (_buffer is { } buffer)
        {
            var start = buffer.Bytes.WrittenCount;
            members(ref this, record);
            buffer.InsertHeader(start, _level.Count, isMap);
        }
        else
        {
            Require(isMap ? MessagePackType.Map : MessagePackType.Array);
            _level.Count = isMap ? Reader.ReadMapHeader() : Reader.ReadArrayHeader();
            _level.Start = _input.Length - (int)Reader.BytesRemaining;
            record =
                _level.Count <= MaxMembers
                    ? members(ref this, default)
                    : throw new CodecException("has too many members.");
            if (isMap)
                RequireAllFound();
            else if (_level.Lacking is not null || _level.Next < _level.Count)
                throw new CodecException($"must have the array [{string.Join(", ", NamesOf(members))}].");
        }

        _level = outer;
        return record!;
    }

    public void Require(MessagePackType type)
    {
        if (Reader.NextMessagePackType != type)
            throw new CodecException(Reader.IsNil ? "is null." : $"is not a valid {type}.");
    }

    private static List<string> NamesOf<T>(Members<T> members)
    {
        RecordCodec empty = new(ReadOnlyMemory<byte>.Empty) { _names = [] };
        members(ref empty, default);
        return empty._names!;
    }

    private bool TryBegin(ReadOnlySpan<byte> name, bool isOmitted)
    {
        _level.Next++;
        if (isOmitted)
            return false;
        if (_level.IsMap)
            Writer.WriteString(name);
        for (_level.Count++; !_level.IsMap && _level.Count < _level.Next; _level.Count++)
            Writer.WriteNil();
        return true;
    }

    /// <summary>Moves to a member's value. A map is searched from its next member on, which is usually the right one.</summary>
    private bool TryFind(ReadOnlySpan<byte> name)
    {
        if (!_level.IsMap)
            return _level.Next++ < _level.Count;
        for (var tried = 0; tried < _level.Count; tried++)
        {
            if (_level.Next == _level.Count)
                Rewind();
            var index = _level.Next++;
            if (StoredForm.ReadUtf8(ref Reader).SequenceEqual(name))
            {
                _level.Found |= 1UL << index;
                return true;
            }

            Reader.Skip();
        }

        return false;
    }

    /// <summary>Moves to a map's end, and refuses a missing member, or one that nobody has asked for.</summary>
    private void RequireAllFound()
    {
        if (BitOperations.PopCount(_level.Found) < _level.Count)
            Rewind();
        for (; _level.Next < _level.Count; _level.Next++)
        {
            var name = StoredForm.ReadUtf8(ref Reader);
            if ((_level.Found & (1UL << _level.Next)) == 0)
                throw new CodecException($"has the unknown or repeated member '{ErrorText.Abridge(ToText(name))}'.");
            Reader.Skip();
        }

        if (_level.Lacking is { } member)
            throw new CodecException($"lacks the member '{member}', which has no default.");
    }

    private void Rewind()
    {
        Reader = new(_input[_level.Start..]);
        _level.Next = 0;
    }

    /// <summary>The innermost record that is being written or read.</summary>
    private struct Level
    {
        public bool IsMap;
        public int Start; // where its members begin in the input
        public int Count; // of its stored members
        public int Next; // the index of its next member
        public ulong Found; // a bit for each member of a map that was read
        public string? Lacking; // the first required member that is not stored
    }
}
