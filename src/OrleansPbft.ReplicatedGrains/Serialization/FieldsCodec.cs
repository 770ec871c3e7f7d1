namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The stored fields of a grain or an exception. The codec runs no constructor of that class, and usually reads into an
/// object that exists already (<see cref="ValueDecoder.Target"/>).
/// </summary>
internal sealed class FieldsCodec(Type owner, MemberSet<object> members) : Codec<object>(owner)
{
    public MemberSet Members => members;

    public override string? Problem { get; } = members.Problem ?? ForeignSerialization.FindHookProblem(owner);

    public override IEnumerable<(string Step, Codec Codec)> Children => members.Children;

    public override string? Shape => members.Members.Length == 0 ? null : $"fields {members.Shape}";

    public override void WriteValue(ref ValueEncoder encoder, object value)
    {
        if (Problem is not null)
            throw new CodecException(Problem);
        var partial = value as PartialFields;
        var holder = partial?.Holder ?? value;
        members.Write(ref encoder, ref holder, included: partial?.IsRead);
    }

    /// <returns>The object with the fields, or <see cref="PartialFields"/> if some fields had no value.</returns>
    public override object ReadValue(ref ValueDecoder decoder)
    {
        Require(decoder.Next == MessagePackType.Map);
        var holder = decoder.Target ?? RuntimeHelpers.GetUninitializedObject(Type);
        return members.Read(ref decoder, ref holder) is { } isRead ? new PartialFields(holder, isRead) : holder;
    }

    public override object? Copy(ref ValueCopier copier, object? value) =>
        members.Copy(ref copier, value!, copier.Target ?? RuntimeHelpers.GetUninitializedObject(Type), Bytes);

    public override bool Matches(object? snapshot, object? value) => members.Access.Matches(ref snapshot!, ref value!);

    /// <summary>Sets the fields that were read. The other fields of the target keep their values.</summary>
    public void Assign(object target, object fields)
    {
        var partial = fields as PartialFields;
        var holder = partial?.Holder ?? fields;
        members.Move(ref holder, ref target, partial?.IsRead);
    }

    protected override object ReadNull(ref ValueDecoder decoder) => throw Mismatch();
}

/// <summary>Fields that an earlier version of their class has stored.</summary>
/// <param name="IsRead">For each member, whether <paramref name="Holder"/> has its stored value.</param>
internal sealed record PartialFields(object Holder, bool[] IsRead);
