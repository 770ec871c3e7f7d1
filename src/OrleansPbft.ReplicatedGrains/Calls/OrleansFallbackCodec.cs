using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.WireProtocol;
using References = Orleans.Serialization.Codecs.ReferenceCodec;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Serializes the arguments and results of replicated grains as JSON when Orleans has no serializer for their types.
/// </summary>
[Alias("OrleansPbft.Value")]
internal sealed class OrleansFallbackCodec(IServiceProvider services)
    : IGeneralizedCodec,
        IGeneralizedCopier,
        ITypeFilter,
        IGrainReferenceFactory
{
    private Dictionary<Type, Codec> Known =>
        field ??= services
            .GetRequiredService<IOptions<TypeManifestOptions>>()
            .Value.Interfaces.Where(static contract =>
                contract.IsAssignableTo(typeof(IReplicatedGrain)) && !contract.ContainsGenericParameters
            )
            .SelectMany(static contract => contract.GetInterfaces().Append(contract))
            .SelectMany(static contract => contract.GetMethods())
            .Where(static method => !method.IsStatic && GrainMethod.FindProblem(method) is null)
            .SelectMany(static method => GrainMethod.Of(method).ValuesIn(""))
            .SelectMany(static root => Codecs.Walk("", root.Codec))
            .Select(static part => part.Codec)
            .Where(static codec =>
                (codec is IObjectCodec || NodaTimeCodec.IsFor(codec.Type))
                && codec is { Type.IsAbstract: false, Problem: null }
                && !TypeNames.IsOfPlatform(codec.Type)
            )
            .DistinctBy(static codec => codec.Type)
            .ToDictionary(static codec => codec.Type);

    public bool IsSupportedType(Type type) => type == typeof(OrleansFallbackCodec) || Known.ContainsKey(type);

    public bool? IsTypeAllowed(Type type) => IsSupportedType(type) ? true : null;

    public object? DeepCopy(object? input, CopyContext context) =>
        input is null ? null : Read(input.GetType(), Write(input).Span);

    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        object? value
    )
        where TBufferWriter : IBufferWriter<byte>
    {
        if (References.TryWriteReferenceField(ref writer, fieldIdDelta, expectedType, value))
            return;
        writer.WriteFieldHeader(fieldIdDelta, expectedType, typeof(OrleansFallbackCodec), WireType.TagDelimited);
        TypeSerializerCodec.WriteField(ref writer, 0, value!.GetType());
        ByteArrayCodec.WriteField(ref writer, 1, Write(value).ToArray());
        writer.WriteEndObject();
    }

    public object? ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference)
            return References.ReadReference(ref reader, field.FieldType);
        field.EnsureWireTypeTagDelimited();
        var placeholder = References.CreateRecordPlaceholder(reader.Session);
        var type = TypeSerializerCodec.ReadValue(ref reader, reader.ReadFieldHeader());
        var value = Read(type!, ByteArrayCodec.ReadValue(ref reader, reader.ReadFieldHeader()));
        reader.ReadFieldHeader(); // consumes the end-of-object marker
        References.RecordObject(reader.Session, value, placeholder);
        return value;
    }

    public object CreateReference(Type contract, GrainPath grain) =>
        services
            .GetRequiredService<IGrainFactory>()
            .GetGrain(contract, GrainInterface.Of(contract).ToIdSpan(grain.Key));

    private ReadOnlyMemory<byte> Write(object value) => ValueWriter.ToJson(Known[value.GetType()], value, "The value");

    private object Read(Type type, ReadOnlySpan<byte> json) =>
        new ValueReader(this).ReadAll(Known[type], json, "The value")!;
}
