namespace OrleansPbft.GrainStore;

/// <summary>A record of this library, such as a reminder. It is stored in the same form as the values of grains.</summary>
internal interface IStoredRecord<T>
    where T : IStoredRecord<T>
{
    static virtual bool IsMap => true;

    /// <summary>Its <see cref="Members{T}"/>. Changing their names, their order or their formats needs a new FormatVersion.</summary>
    static abstract T Map(ref RecordCodec c, T? r);
}

/// <summary>A record that calls write often. It is stored as an array, because names would take half of its bytes and time.</summary>
internal interface IArrayRecord<T> : IStoredRecord<T>
    where T : IArrayRecord<T>
{
    static bool IStoredRecord<T>.IsMap => false;
}

/// <summary>Passes each member of a record through the codec, and makes a record of the results.</summary>
/// <param name="record">The record to write; the default while one is read.</param>
internal delegate T Members<T>(ref RecordCodec codec, T? record);

/// <summary>The stored form of a record, or of one of its members. <see cref="Formats"/> makes these.</summary>
internal sealed class RecordFormat<T>(Members<T> mapValue)
{
    /// <summary>Writes and returns a value, or reads one. Null is stored as nil.</summary>
    /// <exception cref="CodecException">The next value has another form, or a text is not Unicode.</exception>
    public T Map(ref RecordCodec codec, T? value)
    {
        if (codec.IsWriting && value is null)
            codec.Writer.WriteNil();
        else if (codec.IsWriting || default(T) is not null || !codec.Reader.TryReadNil())
            return mapValue(ref codec, value);
        return default!;
    }
}
