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

/// <summary>Lets Orleans carry the arguments and results of replicated grains for which it has no serializer, as our JSON.</summary>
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
            .Value.Interfaces.Where(static one =>
                one.IsAssignableTo(typeof(IReplicatedGrain)) && !one.ContainsGenericParameters
            )
            .SelectMany(static one => one.GetInterfaces().Append(one))
            .SelectMany(static one => one.GetMethods())
            .Where(static one => !one.IsStatic && GrainMethod.FindProblem(one) is null)
            .SelectMany(static one => GrainMethod.Of(one).ValuesIn(""))
            .SelectMany(static root => Codecs.Walk("", root.Codec))
            .Select(static one => one.Codec)
            .Where(static one =>
                one is ObjectCodec or NodaTimeCodec
                && one is { Type.IsAbstract: false, Problem: null }
                && !TypeNames.IsOfPlatform(one.Type)
            )
            .DistinctBy(static one => one.Type)
            .ToDictionary(static one => one.Type);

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
        reader.ReadFieldHeader(); // the end
        References.RecordObject(reader.Session, value, placeholder);
        return value;
    }

    public object CreateReference(Type contract, GrainPath grain) =>
        services
            .GetRequiredService<IGrainFactory>()
            .GetGrain(contract, GrainInterface.Of(contract).ToIdSpan(grain.Key));

    private ReadOnlyMemory<byte> Write(object value) => ValueWriter.ToBytes(Known[value.GetType()], value, "The value");

    private object Read(Type type, ReadOnlySpan<byte> json) =>
        new ValueReader(this).ReadAll(Known[type], json, "The value")!;
}
