namespace Consortium;

internal static class Names
{
    /// <summary>Keeps a call from storing much, and the catalog's lists within the limit of a result.</summary>
    public const int MaxLength = 40;

    public static string? DomainOf(string name) => name.Split('@') is [_, .., var domain] ? domain : null;

    public static void RequireShort(string name)
    {
        if (name.Length > MaxLength)
            throw new ArgumentException($"A name has at most {MaxLength} characters.");
    }

    /// <summary>A role means the same in all domains, so the role alone would reach other organisations' people.</summary>
    public static void RequireOrganisation(string person, string? callerDomain)
    {
        if (callerDomain is null || DomainOf(person) != callerDomain)
            throw new UnauthorizedAccessException($"{person} is not of your organisation.");
    }
}
