namespace OrleansPbft.ReplicatedGrains;

/// <summary>Reads a <see cref="StoredEvent"/> with the classes of its publisher.</summary>
internal static class EventClasses
{
    extension(StoredEvent stored)
    {
        /// <summary>Returns the event without what its publisher has retired; null if that is the whole class of the event.</summary>
        public StoredEvent? WithoutRetired(GrainClass? publisher) =>
            stored.FindRetirement(publisher) is not null ? null
            : publisher is not null
            && stored.FindType(publisher.KnownTypes) is { } type
            && publisher.Codecs.Of(type) is var codec
            && MemberFilter.HasRetired(codec)
                ? stored with
                {
                    Data = MemberFilter.OfRetired.Apply(codec, stored.Data),
                }
            : stored;

        /// <summary>Returns null if the class is gone, or is anonymous.</summary>
        public Type? FindType(KnownTypes known) =>
            stored.Class is null ? known.Find(stored.Name, stored.Namespace) : known.Find(stored.Class);

        /// <inheritdoc cref="GrainClass.FindRetiredEvent" path="/summary"/>
        public string? FindRetirement(GrainClass? publisher) =>
            publisher?.RetiredEvents is [_, ..]
                ? publisher.FindRetiredEvent(stored.Name, stored.Class ?? $"{stored.Namespace}.{stored.Name}")
                : null;

        /// <inheritdoc cref="GrainEventDocument.Retired"/>
        public string[]? FindRetiredMembers(GrainClass? publisher) =>
            stored.Name != StoredEvent.ErasedName
            && publisher is not null
            && stored.FindType(publisher.KnownTypes) is { } type
            && RetiredMembers.NamesIn(publisher.Codecs.Of(type)) is [_, ..] names
                ? names
                : null;
    }
}
