using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The stored fields of a grain. It reads their values, because the grain's object exists already.</summary>
internal sealed class FieldsCodec(Type grain, MemberSet members) : Codec(grain)
{
    public MemberSet Members => members;

    public override string? Problem => members.Problem;

    public override IEnumerable<(string Step, Codec Codec)> Children => members.Children;

    public override string? Shape => members.Members.Length == 0 ? null : $"fields {members.Shape}";

    public override void Write(ValueWriter writer, object value) => members.Write(writer, value);

    /// <returns>What <see cref="MemberSet.Assign"/> takes.</returns>
    public override object Read(ValueReader reader, ref Utf8JsonReader json)
    {
        Require(json.TokenType == JsonTokenType.StartObject);
        return members.Read(reader, ref json);
    }
}
