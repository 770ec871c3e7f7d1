using System.Reflection;
using System.Runtime.CompilerServices;
using MessagePack;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Marks a record of this library that calls write so often that it has an <see cref="ArrayRecordCodec{T}"/>.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct)]
internal sealed class StoredAsArrayAttribute : Attribute
{
    /// <summary>How many of the last fields the rows of an earlier release lack. They are then null or zero.</summary>
    public int Optional { get; set; }

    /// <summary>
    /// How many of the last fields a later FormatVersion has added. Those at the end are left out while they are null, so
    /// the rows of the earlier version keep their bytes.
    /// </summary>
    public int Added { get; set; }

    /// <summary>How many further fields the rows of an earlier release have. They are skipped.</summary>
    public int Removed { get; set; }
}

/// <summary>Stores the fields of a record as an array, because their names would take half of its bytes and time.</summary>
internal sealed class ArrayRecordCodec<T>(Codecs codecs) : Codec<T>
{
    private readonly MemberSet<T> _members = new(
        TypeMember.Of(typeof(T), static owner => owner == typeof(object)),
        codecs
    );

    private readonly StoredAsArrayAttribute _form = typeof(T).GetCustomAttribute<StoredAsArrayAttribute>() ?? new();

    public override IEnumerable<(string Step, Codec Codec)> Children => _members.Children;

    public override string Shape => $"[{string.Join(", ", _members.Members.Select(static member => member.Name))}]";

    public override void WriteValue(ref ValueEncoder encoder, T value)
    {
        var (write, count) = (_members.Access.Write, _members.Members.Length);
        while (
            count > _members.Members.Length - _form.Added && _members.Members[count - 1].Field.GetValue(value) is null
        )
            count--;
        encoder.Pack.WriteArrayHeader(count);
        for (var index = 0; index < count; index++)
            write(ref encoder, ref value, index);
    }

    public override T ReadValue(ref ValueDecoder decoder)
    {
        var count = decoder.Next == MessagePackType.Array ? decoder.Pack.ReadArrayHeader() : -1;
        if (
            count > _members.Members.Length + _form.Removed
            || count < _members.Members.Length - _form.Optional - _form.Added
        )
            throw new CodecException($"must have the array {Shape}.");
        var read = _members.Access.Read;
        var value = typeof(T).IsValueType ? default! : (T)RuntimeHelpers.GetUninitializedObject(Type);
        for (var index = 0; index < count; index++)
        {
            if (index < _members.Members.Length)
                read(ref decoder, ref value, index);
            else
                StoredForm.Skip(ref decoder.Pack);
        }

        return value;
    }

    public override T? Copy(ref ValueCopier copier, T? value) => copier.GiveUp<T>();

    public override bool Matches(T? snapshot, T? value) => false;
}
